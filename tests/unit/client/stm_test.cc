#include "keel/stm.h"

#include <gmock/gmock.h>
#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>

#include <atomic>
#include <thread>

#include "absl/strings/str_cat.h"
#include "base/random.h"
#include "proto/etcdserver_kv.grpc.pb.h"
#include "tests/support/seed.h"
#include "tests/unit/client/fake_server.h"
#include "tests/unit/client/recipe_test_base.h"
#include "tests/unit/client/test_cluster.h"

namespace keel {
namespace {

using testing::Connect;
using testing::ValueAt;

TEST(StmTest, ReadsItsOwnWritesAndWritesAllOrNothing) {
  KEEL_START_CLUSTER(cluster, 1);
  const auto client = Connect(cluster->endpoints());
  ASSERT_TRUE(client->kv().Put("a", "1").ok());
  ASSERT_TRUE(client->kv().Put("gone", "x").ok());
  const auto done = Atomically(*client, [](Stm& tx) {
    EXPECT_EQ(tx.Get("a"), "1");
    EXPECT_EQ(tx.Get("none"), std::nullopt);
    EXPECT_EQ(tx.ModRevision("none"), 0);
    EXPECT_GT(tx.ModRevision("a"), 0);
    tx.Put("a", "2");
    tx.Put("b", "new");
    tx.Delete("gone");
    EXPECT_EQ(tx.Get("a"), "2");
    EXPECT_EQ(tx.Get("gone"), std::nullopt);
  });
  ASSERT_TRUE(done.ok()) << done.status();
  EXPECT_EQ(done->attempts, 1);
  EXPECT_EQ(ValueAt(*client, "a") + ValueAt(*client, "b") + ValueAt(*client, "gone"), "2new(none)");
  EXPECT_EQ(client->kv().Get("b")->kvs.at(0).mod_revision, done->header.revision);
  const auto refused = Atomically(*client, [](Stm& tx) {
    tx.Put("a", "3");
    return absl::FailedPreconditionError("changed my mind");
  });
  EXPECT_EQ(refused.status(), absl::FailedPreconditionError("changed my mind"));
  EXPECT_EQ(ValueAt(*client, "a"), "2");
  EXPECT_EQ(Atomically(*client, [](Stm& tx) { tx.Put("", "x"); }).status().code(), absl::StatusCode::kInvalidArgument);
  EXPECT_EQ(Atomically(*client, [](Stm& tx) { tx.Get(""); }).status().code(), absl::StatusCode::kInvalidArgument);
}

// What each level makes of a change between the reads and the commit: of a key read, of one only written, and of one
// that is read after another was.
TEST(StmTest, IsolationLevelsNoticeWhatTheyPromise) {
  KEEL_START_CLUSTER(cluster, 1);
  const auto client = Connect(cluster->endpoints());
  struct Case {
    const char* name;
    StmIsolation isolation;
    int after_read;           // Runs it takes when a key that was read changes,
    int after_blind_write;    // or one that is only written.
    const char* second_read;  // What a later read sees of a change after the first read, in the first run.
  };
  const Case cases[] = {
      {"snapshot", StmIsolation::kSerializableSnapshot, 2, 2, "old"},
      {"serializable", StmIsolation::kSerializable, 2, 1, "old"},
      {"repeatable", StmIsolation::kRepeatableReads, 2, 1, "new"},
      {"committed", StmIsolation::kReadCommitted, 1, 1, "new"},
  };
  for (const Case& c : cases) {
    SCOPED_TRACE(c.name);
    const StmOptions options = {.isolation = c.isolation};
    const auto meddle = [&](const char* key) { EXPECT_TRUE(client->kv().Put(key, "new").ok()); };
    for (const char* key : {"read", "blind", "second"}) ASSERT_TRUE(client->kv().Put(key, "old").ok());
    int runs = 0;
    auto done = Atomically(
        *client,
        [&](Stm& tx) {
          (void)tx.Get("read");
          if (++runs == 1) meddle("read");
          (void)tx.Get("read");
          tx.Put("out", "x");
        },
        options);
    ASSERT_TRUE(done.ok()) << done.status();
    EXPECT_EQ(done->attempts, c.after_read);
    runs = 0;
    done = Atomically(
        *client,
        [&](Stm& tx) {
          (void)tx.Get("read");
          if (++runs == 1) meddle("blind");
          tx.Put("blind", "x");
        },
        options);
    ASSERT_TRUE(done.ok()) << done.status();
    EXPECT_EQ(done->attempts, c.after_blind_write);
    runs = 0;
    std::string seen;
    done = Atomically(
        *client,
        [&](Stm& tx) {
          (void)tx.Get("read");
          if (++runs == 1) meddle("second");
          const std::string second = tx.Get("second").value_or("");
          if (runs == 1) seen = second;
        },
        options);
    ASSERT_TRUE(done.ok()) << done.status();
    EXPECT_EQ(seen, c.second_read);
  }
}

TEST(StmTest, GivesUpAfterSoManyConflictsOrAtItsDeadline) {
  KEEL_START_CLUSTER(cluster, 1);
  const auto client = Connect(cluster->endpoints());
  const auto lose = [&](Stm& tx) {
    (void)tx.Get("a");
    EXPECT_TRUE(client->kv().Put("a", "meddled").ok());
    tx.Put("a", "mine");
  };
  const auto aborted = Atomically(*client, lose, {.attempts_max = 3});
  EXPECT_EQ(aborted.status(), absl::AbortedError("stm: conflicts in all of 3 attempts"));
  // A deadline that happens to pass during a commit leaves the outcome unknown.
  absl::StatusOr<StmResponse> late = absl::UnknownError("not run");
  for (int run = 0; run < 20 && absl::IsUnknown(late.status()); ++run) {
    late = Atomically(*client, lose, {.attempts_max = 1000000, .deadline = absl::Now() + absl::Milliseconds(200)});
  }
  EXPECT_EQ(late.status().code(), absl::StatusCode::kDeadlineExceeded);
  EXPECT_EQ(ValueAt(*client, "a"), "meddled");
}

// Refuses every write for want of room but the first, which fills it: that one it executes, and answers like the
// others. All keys exist, and are changed together.
class FullKv final : public etcdserverpb::KV::Service {
  grpc::Status Range(grpc::ServerContext*, const etcdserverpb::RangeRequest* request,
                     etcdserverpb::RangeResponse* response) override {
    const int64_t revision = revision_;
    response->mutable_header()->set_revision(revision);
    response->add_kvs()->set_key(request->key());
    response->mutable_kvs(0)->set_mod_revision(revision);
    return grpc::Status::OK;
  }
  grpc::Status Txn(grpc::ServerContext*, const etcdserverpb::TxnRequest*, etcdserverpb::TxnResponse*) override {
    if (!is_full_.exchange(true)) ++revision_;
    return {grpc::StatusCode::RESOURCE_EXHAUSTED, "etcdserver: mvcc: database space exceeded"};
  }

  std::atomic<int64_t> revision_ = 7;
  std::atomic<bool> is_full_ = false;
};

TEST(StmTest, TheWriteThatFillsTheStoreIsNotTakenForOneThatWasNotExecuted) {
  FullKv kv;
  const testing::FakeServer server(&kv);
  const auto client = Connect({server.address()});
  const auto pay = [](Stm& tx) { tx.Put("ann", tx.Get("ann").value_or("") + "1"); };
  const absl::Status fills = Atomically(*client, pay).status();
  EXPECT_EQ(fills.code(), absl::StatusCode::kUnknown) << fills;
  const absl::Status refused = Atomically(*client, pay).status();
  EXPECT_EQ(refused.code(), absl::StatusCode::kResourceExhausted) << refused;
  // Nothing shows whether a key that is only written has been.
  const absl::Status blind = Atomically(*client, [](Stm& tx) { tx.Put("ann", "1"); }).status();
  EXPECT_EQ(blind.code(), absl::StatusCode::kUnknown) << blind;
}

TEST(StmTest, TransfersFromManyThreadsKeepTheSum) {
  KEEL_START_CLUSTER(cluster, 1);
  const auto client = Connect(cluster->endpoints());
  constexpr int kAccounts = 4, kThreads = 4, kTransfers = 12;
  const uint64_t seed = TestSeed();
  std::cout << "seed " << seed << "\n";
  std::vector<std::thread> threads;
  for (int t = 0; t < kThreads; ++t) {
    threads.emplace_back([&, t] {
      Random random(seed + static_cast<uint64_t>(t));
      for (int i = 0; i < kTransfers; ++i) {
        const std::string from = absl::StrCat("accounts/", random.Below(kAccounts));
        const std::string to = absl::StrCat("accounts/", random.Below(kAccounts));
        const auto done = Atomically(*client, [&](Stm& tx) {
          tx.Put(from, absl::StrCat(std::stoi(tx.Get(from).value_or("100")) - 1));
          tx.Put(to, absl::StrCat(std::stoi(tx.Get(to).value_or("100")) + 1));
        });
        EXPECT_TRUE(done.ok()) << done.status();
      }
    });
  }
  for (std::thread& thread : threads) thread.join();
  int sum = 0;
  int accounts = 0;
  const auto all = client->kv().Get("accounts/", {.prefix = true});
  ASSERT_TRUE(all.ok()) << all.status();
  for (const KeyValue& kv : all->kvs) {
    sum += std::stoi(kv.value);
    ++accounts;
  }
  EXPECT_EQ(sum, 100 * accounts);
}

}  // namespace
}  // namespace keel
