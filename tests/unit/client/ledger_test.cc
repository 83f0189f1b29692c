#include "client/src/ledger.h"

#include <gtest/gtest.h>

#include "tests/unit/client/faulty_proxy.h"
#include "tests/unit/client/recipe_test_base.h"
#include "tests/unit/client/test_cluster.h"

namespace keel::client {
namespace {

using testing::Connect;
using testing::CountKeys;
using testing::FaultyProxy;
using testing::Soon;

TEST(LedgerTest, WhatWasInDoubtIsNotExecutedOnceItIsSettled) {
  KEEL_START_CLUSTER(cluster, 1);
  FaultyProxy network(cluster->endpoint(0));
  const auto direct = Connect(cluster->endpoints()), client = Connect({network.address()});
  const auto session = testing::Open(*direct);
  Patience patience(*client, session->core(), "test");
  Ledger ledger(patience, "test");
  EXPECT_TRUE(ledger.Settle({}).ok());
  ASSERT_TRUE(direct->kv().Put("closed", "").ok());
  ASSERT_TRUE(client->kv().Get("closed").ok());  // The connection is there, and idle.
  network.KeepBackNextRequest();
  network.CutAfterNextAnswer();
  const auto entered = ledger.Commit(Txn().If(VersionOf("closed") == 0).Then(Put("inside", "")), Soon());
  EXPECT_EQ(entered.status().code(), absl::StatusCode::kUnknown) << entered.status();
  EXPECT_FALSE(ledger.Settle({}).ok());
  network.Break();
  network.Set(FaultyProxy::Mode::kPass);
  ASSERT_TRUE(direct->kv().Delete("closed").ok());
  const absl::Status settled = patience.Try(Soon(), [&](const CallOptions& call) { return ledger.Settle(call); });
  EXPECT_TRUE(settled.ok()) << settled;
  network.DeliverLate();
  EXPECT_EQ(CountKeys(*direct, "inside"), 0);
}

TEST(LedgerTest, WhatUndoesATransactionFindsOutWhetherItWasExecuted) {
  KEEL_START_CLUSTER(cluster, 1);
  FaultyProxy network(cluster->endpoint(0));
  const auto direct = Connect(cluster->endpoints()), client = Connect({network.address()});
  const auto session = testing::Open(*direct);
  Patience patience(*client, session->core(), "test");
  Ledger ledger(patience, "test");
  const auto commit_unheard = [&](FaultyProxy::Mode mode) {
    EXPECT_TRUE(client->kv().Get("inside", {}, {.wait_for_ready = true}).ok());  // The connection is there, and idle.
    if (mode == FaultyProxy::Mode::kCut) network.KeepBackNextRequest();
    network.Set(mode);
    Txn undo = Txn().Then(Put("found", "executed"), Delete("inside")).Else(Put("found", "not executed"));
    const auto outcome = ledger.Commit(Txn().Then(Put("inside", "")), testing::AtOnce(), &undo);
    EXPECT_EQ(outcome.status().code(), absl::StatusCode::kUnknown) << outcome.status();
    return undo;
  };
  const Txn never = commit_unheard(FaultyProxy::Mode::kCut);
  ASSERT_TRUE(direct->kv().Commit(never).ok());
  EXPECT_EQ(testing::ValueAt(*direct, "found"), "not executed");
  network.DeliverLate();
  EXPECT_EQ(CountKeys(*direct, "inside"), 0);

  network.Break();
  network.Set(FaultyProxy::Mode::kPass);
  const Txn once = commit_unheard(FaultyProxy::Mode::kLoseReplies);
  EXPECT_EQ(CountKeys(*direct, "inside"), 1);
  ASSERT_TRUE(direct->kv().Commit(once).ok());
  EXPECT_EQ(testing::ValueAt(*direct, "found"), "executed");
  // Sent again, or late, neither does anything.
  ASSERT_TRUE(direct->kv().Put("inside", "later").ok());
  ASSERT_TRUE(direct->kv().Commit(once).ok());
  ASSERT_TRUE(direct->kv().Commit(never).ok());
  EXPECT_EQ(testing::ValueAt(*direct, "inside") + ", " + testing::ValueAt(*direct, "found"), "later, executed");
}

// As after a restore from a snapshot, which knows the lease no more.
TEST(LedgerTest, ALeaseOfItsOwnThatIsGoneIsReplaced) {
  KEEL_START_CLUSTER(cluster, 1);
  const auto client = Connect(cluster->endpoints());
  Patience patience(*client, nullptr, "test");
  Ledger ledger(patience, "test");
  ASSERT_TRUE(ledger.Commit(Txn().Then(Put("inside", "1")), Soon()).ok());
  const auto own = client->leases().List();
  ASSERT_TRUE(own.ok()) << own.status();
  ASSERT_EQ(own->leases.size(), 1u);
  ASSERT_TRUE(client->leases().Revoke(own->leases[0]).ok());
  const auto outcome = ledger.Commit(Txn().Then(Put("inside", "2")), Soon());
  ASSERT_TRUE(outcome.ok()) << outcome.status();
  EXPECT_TRUE(outcome->succeeded);
  EXPECT_EQ(testing::ValueAt(*client, "inside"), "2");
}

}  // namespace
}  // namespace keel::client
