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

// Returns a transaction whose conditions hold while the key "fail" is absent. Else reads, except for `else_puts` puts.
Txn LargeTxn(int conditions, int operations, int else_puts) {
  Txn txn;
  for (int i = 0; i < conditions; ++i) txn.If(VersionOf("fail") == 0);
  for (int i = 0; i < operations; ++i) {
    const std::string key = absl::StrCat("k", i);
    txn.Then(Put(key, "").WithPrevKv()).Else(i < else_puts ? Op(Put(key, "").WithPrevKv()) : Op(Get(key)));
  }
  return txn;
}

TEST(FenceTest, BothBranchesTakeAsManyOperationsAsTheServerAllows) {
  KEEL_START_CLUSTER(cluster, 1);
  const auto client = testing::Connect(cluster->endpoints());
  const auto session = testing::Open(*client, absl::Minutes(1));
  ScopedLock lock = ScopedLock::Acquire(*client, *session, "lock").value();
  ASSERT_TRUE(client->kv().Commit(LargeTxn(0, 128, 0)).ok());
  const auto expect = [&](bool succeeds, bool is_lost) {
    for (const auto& [conditions, operations] : {std::pair(1, 128), std::pair(125, 128), std::pair(127, 127)}) {
      for (const int else_puts : {0, 1, operations}) {
        const TxnResponse done = client->kv().Commit(lock.Guard(LargeTxn(conditions, operations, else_puts))).value();
        EXPECT_EQ(done.succeeded, succeeds);
        EXPECT_EQ(done.lock_lost, is_lost);
        ASSERT_EQ(done.responses.size(), operations);
        for (int i = 0; i < operations; ++i) {
          const bool is_put = succeeds || i < else_puts;
          const OpResponse& answer = done.responses[i];
          const KeyValue found = is_put ? answer.put().prev_kv.value_or(KeyValue()) : answer.range().kvs.at(0);
          EXPECT_EQ(found.key, is_put && is_lost ? "" : absl::StrCat("k", i));
        }
      }
    }
  };
  expect(/*succeeds=*/true, /*is_lost=*/false);
  EXPECT_TRUE(client->kv().Commit(lock.Guard(Txn().Else(LargeTxn(1, 127, 1)))).ok());
  EXPECT_TRUE(absl::IsInvalidArgument(client->kv().Commit(lock.Guard(LargeTxn(1, 129, 1))).status()));
  ASSERT_TRUE(client->kv().Put("fail", "").ok());
  expect(/*succeeds=*/false, /*is_lost=*/false);
  ASSERT_TRUE(lock.Unlock().ok());
  expect(/*succeeds=*/false, /*is_lost=*/true);
}

TEST(FenceTest, ANestedFenceGoesByTheStateBeforeTheTransaction) {
  KEEL_START_CLUSTER(cluster, 1);
  const auto client = testing::Connect(cluster->endpoints());
  const auto session = testing::Open(*client, absl::Minutes(1));
  Mutex mutex(*client, *session, "lock");
  for (const Op& op : {Op(Put("k", "")), Op(Get("k"))}) {
    ASSERT_TRUE(mutex.Lock().ok());
    const Txn last = Txn().Then(Delete(mutex.key()), mutex.Guard(Txn().If(VersionOf("k") == 7).Else(op)));
    EXPECT_FALSE(client->kv().Commit(last).value().responses.at(1).txn().lock_lost);
    EXPECT_TRUE(client->kv().Commit(last).value().responses.at(1).txn().lock_lost);
    EXPECT_EQ(client->kv().Get("k").value().kvs.at(0).version, 1);
  }
}

TEST(FenceTest, AMemberWithoutAMajorityDoesNotConfirmAnEmptyGuard) {
  KEEL_START_CLUSTER(cluster, 2);
  const auto client = testing::Connect({cluster->endpoint(0)});
  const auto session = testing::Open(*client, absl::Minutes(1));
  Mutex mutex(*client, *session, "lock");
  ASSERT_TRUE(mutex.Lock().ok());
  cluster->Kill(1);
  for (const Txn& empty : {Txn(), Txn().If(VersionOf("k") == 0)}) {
    EXPECT_FALSE(client->kv().Commit(mutex.Guard(empty), {.timeout = absl::Milliseconds(200)}).ok());
  }
  EXPECT_TRUE(client->kv().Commit(mutex.Guard(Txn().Then(Get("k", {.serializable = true})))).ok());
  session->Orphan();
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
