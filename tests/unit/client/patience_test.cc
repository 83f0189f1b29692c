#include "client/src/patience.h"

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

// Else who unlocks again would be told that there was something to unlock.
TEST(PatienceTest, WhatWasGivenUpInTheBackgroundIsNotLeft) {
  KEEL_START_CLUSTER(cluster, 1);
  FaultyProxy network(cluster->endpoint(0));
  const auto direct = Connect(cluster->endpoints()), client = Connect({network.address()});
  const auto session = testing::Open(*direct);
  Patience patience(*client, session->core(), "test");
  ASSERT_TRUE(client->kv().Put("place", "").ok());
  network.Set(FaultyProxy::Mode::kCut);
  patience.Abandon(Txn().Then(Delete("place")));
  EXPECT_FALSE(patience.GiveUpWhatIsLeft().ok());
  EXPECT_TRUE(patience.has_left());
  network.Break();
  network.Set(FaultyProxy::Mode::kPass);
  EXPECT_TRUE(Eventually([&] { return !patience.has_left(); }));
  EXPECT_EQ(CountKeys(*direct, "place"), 0);
}

// What undoes a transaction writes with the session's lease.
TEST(PatienceTest, NothingIsLeftOnceTheLeaseIsGone) {
  KEEL_START_CLUSTER(cluster, 1);
  const auto client = Connect(cluster->endpoints());
  const auto session = testing::Open(*client);
  Patience patience(*client, session->core(), "test");
  patience.Abandon(Txn().Then(Put("page", "").WithLease(session->lease())));
  ASSERT_TRUE(client->leases().Revoke(session->lease()).ok());
  const absl::Status left = patience.GiveUpWhatIsLeft(Soon());
  EXPECT_TRUE(left.ok()) << left;
  EXPECT_FALSE(patience.has_left());
}

TEST(PatienceTest, AnAsynchronousStepWaitsOutAFullQueueButNotAFullStore) {
  KEEL_START_CLUSTER(cluster, 1);
  const auto client = Connect(cluster->endpoints());
  Patience patience(*client, nullptr, "test");
  const absl::Status full_store = absl::ResourceExhaustedError("etcdserver: mvcc: database space exceeded");
  int attempts = 0;
  const Patience::Attempt<absl::Status> attempt = [&](const CallOptions&) {
    return ReadyFuture(++attempts < 3 ? absl::ResourceExhaustedError("etcdserver: too many requests") : full_store);
  };
  EXPECT_EQ(patience.Try(Waiting::kSuspend, Soon(), attempt).Wait(), full_store);
  EXPECT_EQ(attempts, 3);
}

}  // namespace
}  // namespace keel::client
