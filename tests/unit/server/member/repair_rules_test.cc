#include "server/member/repair/repair_rules.h"

#include <gtest/gtest.h>

namespace keel::server {
namespace {

// Member 1 has found damage, and follows member 2.
class RepairRulesTest : public testing::Test {
 protected:
  RepairStep Step(bool has_failed = false, bool has_followed = false) const {
    return NextRepairStep(status_, has_failed, [this](raft::MemberId id) { return id != away_; }, has_followed, needs_);
  }

  raft::CoreStatus status_{.id = raft::MemberId(1),
                           .leader = raft::MemberId(2),
                           .membership = {.voters = {raft::MemberId(1), raft::MemberId(2), raft::MemberId(3)}}};
  raft::MemberId away_;
  RepairNeeds needs_;
};

TEST_F(RepairRulesTest, AFollowerKeepsItsDataWhileTheClusterNeedsIt) {
  EXPECT_EQ(Step(), RepairStep::kTakeTurn);
  away_ = raft::MemberId(3);
  EXPECT_EQ(Step(), RepairStep::kWait);
  away_ = raft::kNobody;
  status_.leader_repairs_another = true;
  EXPECT_EQ(Step(), RepairStep::kWait);
  status_.leader_repairs_another = false;
  status_.leader = raft::kNobody;
  EXPECT_EQ(Step(), RepairStep::kWait);
  EXPECT_EQ(Step(/*has_failed=*/true), RepairStep::kRestart);
}

TEST_F(RepairRulesTest, AMemberLeavesOnlyIfItCanComeBack) {
  needs_ = {.lacks_donor = true};
  EXPECT_EQ(Step(), RepairStep::kWait);
  needs_ = {.needs_quorum = true};
  EXPECT_EQ(Step(), RepairStep::kTakeTurn);
  status_.membership.voters.pop_back();
  EXPECT_EQ(Step(), RepairStep::kWait);
}

TEST_F(RepairRulesTest, ALeaderThatMustStayHandsOverOnlyOnceOrForANewcomer) {
  status_.role = raft::Role::kLeader;
  EXPECT_EQ(Step(false, /*has_followed=*/true), RepairStep::kHandOver);
  away_ = raft::MemberId(3);
  EXPECT_EQ(Step(), RepairStep::kHandOver);
  EXPECT_EQ(Step(false, /*has_followed=*/true), RepairStep::kWait);
  needs_ = {.holds_newcomer_back = true};
  EXPECT_EQ(Step(false, /*has_followed=*/true), RepairStep::kHandOver);
}

TEST_F(RepairRulesTest, OneOfTwoVotersIsRepairedAndTheOnlyOneHalts) {
  status_.membership.voters.pop_back();
  EXPECT_EQ(Step(), RepairStep::kTakeTurn);
  status_.role = raft::Role::kLeader;
  EXPECT_EQ(Step(), RepairStep::kHandOver);
  status_.membership.voters.pop_back();
  EXPECT_EQ(Step(), RepairStep::kHalt);
}

}  // namespace
}  // namespace keel::server
