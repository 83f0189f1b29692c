#include "server/store/lifecycle.h"

#include <gtest/gtest.h>

#include "tests/unit/server/store/one_member.h"

namespace keel::server {
namespace {

TEST(LifecycleTest, TheGateOpensOnlyAfterAReadIndex) {
  // The member lends its node and its state to parts that have not been started yet.
  OneMember member;
  const auto proposer = Proposer::Create({}, 1, &member.clock());
  const auto watch = WatchHub::Create({}, &member.store(), &member.clock());
  const auto leases = LeaseKeeper::Create({}, raft::MemberId(1), &member.clock(), &member.store());
  const ReplicatedParts parts{&member.node(), proposer.get(), watch.get(), leases.get()};
  StartGate gate;

  member.node().HoldReads();
  StartParts(parts, nullptr, &gate);
  EXPECT_FALSE(gate.is_open());
  member.node().ReleaseReads();
  EXPECT_TRUE(Eventually([&] { return gate.is_open(); }));
  StopParts(parts);
}

}  // namespace
}  // namespace keel::server
