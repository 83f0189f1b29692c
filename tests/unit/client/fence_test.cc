// A deposed holder writes nothing through Guard(), in any branch and with any recipe.

#include <gtest/gtest.h>

#include "absl/strings/str_cat.h"
#include "keel/election.h"
#include "keel/mutex.h"
#include "keel/rw_mutex.h"
#include "keel/scoped_lock.h"
#include "keel/semaphore.h"
#include "keel/task_queue.h"
#include "tests/unit/client/recipe_test_base.h"
#include "tests/unit/client/test_cluster.h"

namespace keel {
namespace {

// Commits "create, or else update" on keys that exist, alone and inside another transaction.
template <typename Holder>
void ExpectElseIsFenced(Client& client, const Holder& holder, bool is_lost) {
  const Txn guarded =
      holder.Guard(Txn().If(VersionOf("a") == 0).Then(Put("a", "created")))
          .Else(Put("a", "new").WithPrevKv(), Delete("b"), Txn().Then(Put("c", "new"), Get("c")), Get("a"));
  for (const bool is_nested : {false, true}) {
    const TxnResponse before =
        client.kv().Commit(Txn().Then(Put("a", "old"), Put("b", "old"), Put("c", "old"))).value();
    const TxnResponse whole = client.kv().Commit(is_nested ? Txn().Then(guarded) : guarded).value();
    EXPECT_EQ(whole.header.revision, before.header.revision + (is_lost ? 0 : 1));
    const TxnResponse& done = is_nested ? whole.responses.at(0).txn() : whole;
    EXPECT_FALSE(done.succeeded);
    EXPECT_EQ(done.lock_lost, is_lost);
    ASSERT_EQ(done.responses.size(), 4);
    EXPECT_EQ(done.responses[0].put().prev_kv.has_value(), !is_lost);
    EXPECT_EQ(done.responses[1].deleted().deleted, is_lost ? 0 : 1);
    EXPECT_TRUE(done.responses[2].txn().responses.at(0).is_put());
    EXPECT_EQ(done.responses[2].txn().responses.at(1).range().kvs.at(0).value, is_lost ? "old" : "new");
    EXPECT_EQ(done.responses[3].range().kvs.at(0).value, is_lost ? "old" : "new");
  }
  const TxnResponse plain = client.kv().Commit(holder.Guard(Txn().Else(Put("never", "")))).value();
  EXPECT_EQ(plain.succeeded, !is_lost);
  EXPECT_EQ(plain.lock_lost, is_lost);
  EXPECT_EQ(testing::CountKeys(client, "never"), 0);
}

TEST(FenceTest, EveryRecipeFencesTheWritesOfElse) {
  KEEL_START_CLUSTER(cluster, 1);
  const auto client = testing::Connect(cluster->endpoints());
  const auto session = testing::Open(*client, absl::Minutes(1));
  Mutex mutex(*client, *session, "mutex");
  RwMutex rw_mutex(*client, *session, "rw");
  Semaphore semaphore(*client, *session, "semaphore", 2);
  Election election(*client, *session, "election");
  TaskQueue tasks(*client, *session, "tasks");
  ASSERT_TRUE(mutex.Lock().ok() && rw_mutex.Lock().ok() && semaphore.Acquire().ok() && election.Campaign("me").ok());
  ASSERT_TRUE(tasks.Add("task", testing::Soon()).ok());
  const Task task = tasks.Take(testing::Soon()).value();
  const ScopedLock scoped = ScopedLock::Acquire(*client, *session, "scoped").value();
  const auto expect_all = [&](bool is_lost) {
    ExpectElseIsFenced(*client, mutex, is_lost);
    ExpectElseIsFenced(*client, rw_mutex, is_lost);
    ExpectElseIsFenced(*client, semaphore, is_lost);
    ExpectElseIsFenced(*client, election, is_lost);
    ExpectElseIsFenced(*client, task, is_lost);
    ExpectElseIsFenced(*client, scoped, is_lost);
  };
  expect_all(/*is_lost=*/false);
  ASSERT_EQ(session->Close(), absl::OkStatus());
  expect_all(/*is_lost=*/true);
}

TEST(FenceTest, TwoFencesNeedBothGrants) {
  KEEL_START_CLUSTER(cluster, 1);
  const auto client = testing::Connect(cluster->endpoints());
  const auto session = testing::Open(*client, absl::Minutes(1));
  Mutex inner(*client, *session, "inner"), outer(*client, *session, "outer");
  ASSERT_TRUE(inner.Lock().ok() && outer.Lock().ok());
  for (Mutex* const lost : {&inner, &outer}) {
    const Txn write = outer.Guard(inner.Guard(Txn().If(VersionOf("k") == 7).Else(Put("k", ""))));
    ASSERT_TRUE(lost->Unlock().ok() && lost->Lock().ok());  // The same key exists again, as another grant.
    EXPECT_TRUE(client->kv().Commit(write).value().lock_lost);
    EXPECT_EQ(testing::CountKeys(*client, "k"), 0);
  }
}

TEST(FenceTest, ThenStillTakesAsManyOperationsAsTheServerAllows) {
  KEEL_START_CLUSTER(cluster, 1);
  const auto client = testing::Connect(cluster->endpoints());
  const auto session = testing::Open(*client, absl::Minutes(1));
  const ScopedLock lock = ScopedLock::Acquire(*client, *session, "lock").value();
  Txn batch = Txn().If(VersionOf("k0") == 0).Else(Get("k0"));
  for (int i = 0; i < 128; ++i) batch.Then(Put(absl::StrCat("k", i), ""));
  EXPECT_TRUE(client->kv().Commit(lock.Guard(batch)).value().succeeded);
}

TEST(FenceTest, AResponseBindsToThreeNames) {
  TxnResponse response = {.header = {.revision = 7}, .responses = {OpResponse()}};
  auto& [header, succeeded, responses] = response;
  succeeded = true;
  const auto [same_header, has_succeeded, copied] = response;
  EXPECT_EQ(same_header.revision, 7);
  EXPECT_TRUE(has_succeeded);
  EXPECT_EQ(copied.size(), 1);
  EXPECT_EQ(&responses, &response.responses);
}

}  // namespace
}  // namespace keel
