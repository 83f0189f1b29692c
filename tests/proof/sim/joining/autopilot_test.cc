// Checks the limits in the leader's rules that a random run would not pin down.

#include "server/cluster/joining/autopilot.h"
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include "absl/strings/str_cat.h"
#include "server/cluster/joining/layout.h"

namespace keel::sim::join {
namespace {

using ::testing::HasSubstr;

// Member 1 leads a formed cluster of three healthy voters.
class AutopilotTest : public ::testing::Test {
 protected:
  AutopilotTest() {
    facts_.view.self = 1;
    for (const uint64_t id : {1, 2, 3}) Add(id);
    Adopt(3);
  }

  storage::MemberRecord& Add(uint64_t id) {
    facts_.view.members.push_back(
        {.id = id, .name = absl::StrCat("n", id), .peer_urls = {absl::StrCat("https://h", id, ":1")}});
    if (id != 1) facts_.view.connected[id] = absl::Hours(1);
    facts_.view.match[id] = 1;
    Declare(id, 3);
    return facts_.view.members.back();
  }
  void Declare(uint64_t id, uint32_t size, uint32_t leader_rank = 0) {
    joining::LayoutChange change;
    change.mutable_profile()->set_member_id(id);
    change.mutable_profile()->set_declared_size(size);
    change.mutable_profile()->set_leader_rank(leader_rank);
    server::ChangeLayout(change, ++index_, facts_.view.members, &facts_.layout);
    if (id == 1) facts_.declared_size = size;
  }
  void Adopt(uint32_t size) {
    joining::LayoutChange change;
    change.set_declared_size(size);
    server::ChangeLayout(change, ++index_, facts_.view.members, &facts_.layout);
  }
  std::string After(int seconds) {
    autopilot_.Observe(facts_);
    facts_.now += absl::Seconds(seconds);
    autopilot_.Observe(facts_);
    return autopilot_.Next().what;
  }

  server::Autopilot autopilot_{{.remove_dead_after = absl::Seconds(100)}};
  server::Autopilot::Facts facts_;
  uint64_t index_ = 0;
};

TEST_F(AutopilotTest, AVoteNeedsTenHealthySecondsInARow) {
  facts_.view.members[2].awaits_vote = true;
  EXPECT_EQ(After(9), "");
  facts_.view.connected.erase(3);
  EXPECT_EQ(After(1), "");
  facts_.view.connected[3] = absl::Hours(1);
  EXPECT_EQ(After(9), "");
  EXPECT_THAT(After(1), HasSubstr("n3 has caught up"));
}

TEST_F(AutopilotTest, TheSizeFollowsOnlyANewAndUnanimousSetting) {
  Declare(1, 5);
  Declare(2, 5);
  EXPECT_EQ(After(1), "");
  Declare(3, 5);
  EXPECT_THAT(After(1), HasSubstr("size to 5"));
  Adopt(7);  // Other voters have done that, so all three files are stale.
  EXPECT_EQ(After(1), "");
}

TEST_F(AutopilotTest, ShrinkingTakesTheHighestNumberAndKeepsAQuorum) {
  Add(9);
  Add(10);
  facts_.unfit = {2, 3};
  EXPECT_EQ(After(1), "");
  facts_.unfit = {2};
  EXPECT_THAT(After(1), HasSubstr("removed member n10"));
  facts_.view.members[1].name.clear();
  facts_.view.members[1].awaits_vote = true;
  EXPECT_EQ(After(1), "") << "a replacement has yet to say its name";
}

TEST_F(AutopilotTest, ShrinkingBeginsWithAnAbsentMemberIfTheQuorumNeedsTheHighest) {
  facts_.layout.set_size(1);
  facts_.view.connected.erase(2);
  EXPECT_THAT(After(10), HasSubstr("removed member n2"));
  facts_.is_damaged = true;
  EXPECT_EQ(After(1), "");
}

TEST_F(AutopilotTest, ANewLeaderLeavesTwoVotersOnlyIfTheOtherOneHasStayedHealthy) {
  facts_.layout.set_size(1);
  EXPECT_EQ(After(9), "");
  facts_.view.connected[2] = absl::Seconds(1);
  EXPECT_EQ(After(1), "");
  facts_.view.connected[2] = absl::Seconds(10);
  EXPECT_THAT(After(1), HasSubstr("removed member n3"));
}

TEST_F(AutopilotTest, ARestartCompletesNoHalfChangedSettingAndAResizeOverrulesIt) {
  Declare(1, 1);
  Declare(2, 1);
  facts_.view.connected.erase(3);
  EXPECT_EQ(After(9), "");
  EXPECT_THAT(After(1), HasSubstr("size to 1"));
  joining::LayoutChange resize;
  resize.set_size(3);
  server::ChangeLayout(resize, ++index_, facts_.view.members, &facts_.layout);
  EXPECT_EQ(After(1), "");
  Declare(3, 1);
  facts_.view.connected[3] = absl::Hours(1);
  EXPECT_THAT(After(1), HasSubstr("size to 1"));
}

TEST_F(AutopilotTest, ADeadVoterStaysUntilItsReplacementVotes) {
  facts_.view.connected.erase(3);
  Add(4).observer = true;
  EXPECT_EQ(After(99), "");
  EXPECT_THAT(After(1), HasSubstr("observer n4 will become a voter"));
  facts_.view.members[3].observer = false;
  facts_.view.members[3].awaits_vote = true;
  facts_.unfit = {4};
  EXPECT_EQ(After(1), "");
  facts_.unfit = {};
  EXPECT_THAT(After(1), HasSubstr("n4 has caught up"));
  facts_.view.members[3].awaits_vote = false;
  EXPECT_THAT(After(1), HasSubstr("removed member n3"));
  facts_.view.members.pop_back();
  EXPECT_EQ(After(1), "");
}

TEST_F(AutopilotTest, AnObserverReturnsAtOnceIfTheVoterTakesItsSeatBack) {
  facts_.view.connected.erase(3);
  Add(4).observer = true;
  EXPECT_THAT(After(100), HasSubstr("observer n4 will become a voter"));
  facts_.view.members[3].observer = false;
  facts_.view.members[3].awaits_vote = true;
  facts_.view.connected[3] = absl::Seconds(1);
  EXPECT_THAT(After(1), HasSubstr("removed member n4"));
  facts_.view.members.pop_back();
  After(1);
  joining::Request request;
  request.set_name("n4");
  request.add_peer_urls("https://h4:1");
  request.set_voter_only(true);
  EXPECT_EQ(autopilot_.Admit(request, 7).value_or(server::MemberPlan()).change.add_observers.size(), 1);
  request.set_name("n5");
  EXPECT_FALSE(autopilot_.Admit(request, 7).ok());
}

TEST_F(AutopilotTest, AJoinerGetsItsTimeForTheFirstStartHoweverSoonMembersCountAsDead) {
  autopilot_ = server::Autopilot({.remove_dead_after = absl::Seconds(1)});
  facts_.view.members[2].name.clear();
  facts_.view.members[2].awaits_vote = true;
  facts_.view.connected.erase(3);
  EXPECT_EQ(After(59), "");
  EXPECT_THAT(After(1), HasSubstr("has never started"));
}

TEST_F(AutopilotTest, ANameIsTakenOverOnlyWhenItsMemberIsGone) {
  joining::Request request;
  request.set_name("n3");
  request.add_peer_urls("https://elsewhere:1");
  facts_.view.connected.erase(3);
  After(9);
  EXPECT_FALSE(autopilot_.Admit(request, 7).ok());
  After(1);
  EXPECT_EQ(autopilot_.Admit(request, 7)->change.remove, std::vector{raft::MemberId(3)});
  EXPECT_EQ(autopilot_.Admit(request, 7)->change.add_learners, std::vector{raft::MemberId(7)});
  request.set_name("mistyped");
  request.set_peer_urls(0, "https://h3:1");
  EXPECT_THAT(autopilot_.Admit(request, 7).status().ToString(), HasSubstr("correct --name"));
  After(90);
  EXPECT_EQ(autopilot_.Admit(request, 7)->change.remove, std::vector{raft::MemberId(3)}) << "--remove-dead-after";
}

TEST_F(AutopilotTest, AnEmptyMemberAtTheListedAddressOfARunningOneFirstRemovesItsFormerSelf) {
  joining::Request request;
  request.set_name("n3");
  request.add_peer_urls("https://h2:1");
  facts_.view.connected.erase(3);
  After(9);
  EXPECT_THAT(autopilot_.Admit(request, 7).status().ToString(), HasSubstr("has answered lately"));
  After(1);
  EXPECT_EQ(autopilot_.Admit(request, 7)->change.remove, std::vector{raft::MemberId(3)});
  EXPECT_EQ(autopilot_.Admit(request, 7)->newcomer, std::nullopt);
  facts_.view.members.pop_back();
  After(1);
  EXPECT_THAT(autopilot_.Admit(request, 7).status().ToString(), HasSubstr("n2 is still listed at"));
}

TEST_F(AutopilotTest, LeadershipGoesToTheBestFitZone) {
  Declare(2, 3, /*leader_rank=*/2);
  Declare(3, 3, /*leader_rank=*/1);
  EXPECT_THAT(After(10), HasSubstr("to n3"));
  facts_.unfit = {3};
  EXPECT_THAT(After(1), HasSubstr("to n2"));
  Declare(1, 3, /*leader_rank=*/2);
  EXPECT_EQ(After(1), "");
}

}  // namespace
}  // namespace keel::sim::join
