#include "server/cluster/healing/rivals.h"

#include <gtest/gtest.h>
#include <array>
#include "absl/strings/str_cat.h"
#include "server/cluster/healing/decision.h"
#include "server/cluster/peer/ancestry.h"

namespace keel::server {
namespace {

using joining::Standing;

// Members 2 and 3 have moved after entry 10, and have gone on with member 1 at the time 200. Their retired hosts have
// served since the time 300, and the members that have the later entries are starting.
class IdleSideTest : public ::testing::Test {
 protected:
  static Standing Member(uint64_t id, bool is_retired) {
    Standing standing;
    standing.set_cluster_id(7);
    standing.set_founding_id(8);
    standing.set_member_id(id);
    standing.set_directory_id(id);
    const auto url = [is_retired](uint64_t of) { return absl::StrCat(is_retired || of == 1 ? "old" : "new", of); };
    standing.add_peer_urls(url(id));
    StateSummary state{.applied_index = 10, .membership_index = 1};
    raft::Membership membership;
    for (const uint64_t each : {1, 2, 3}) {
      state.members.push_back({.id = each, .peer_urls = {url(each)}, .directory = {.id = each}});
      membership.voters.emplace_back(each);
    }
    DescribeState(state, &standing);
    const uint64_t last = is_retired ? 15 : 13;
    DescribeLog(raft::Index(1), {raft::Term(3), raft::Index(last)}, membership, &standing);
    AddTerm(2, 2, 10, 100, &standing);
    AddTerm(3, 11, last, is_retired ? 300 : 200, &standing);
    standing.set_waits(!is_retired);
    if (!is_retired) return standing;
    standing.set_has_leader(true);
    standing.set_leads(id == 3);
    standing.set_serves_since(300);
    standing.set_written_index(10);
    return standing;
  }
  static void AddTerm(uint64_t number, uint64_t first, uint64_t last, int64_t began_at, Standing* standing) {
    joining::Ancestry::Term term = TermOf({raft::Term(number), raft::Index(last)}, /*leader_process=*/began_at);
    term.set_first_index(first);
    term.set_began_at(began_at);
    ExtendAncestry(term, standing->mutable_ancestry());
  }
  Decision DecisionOf(const Standing& own) const {
    Survey survey;
    for (const auto* const side : {&retired_, &current_}) {
      for (const Standing& other : *side) {
        if (&other != &own) survey.answers.push_back(other);
      }
    }
    return Decide({.own = own, .has_served = !own.waits()}, survey);
  }
  bool RetiredStop() const { return DecisionOf(retired_[0]).step == Decision::Step::kWait; }

  std::array<Standing, 2> retired_ = {Member(2, true), Member(3, true)};
  std::array<Standing, 2> current_ = {Member(1, false), Member(2, false)};
};

TEST_F(IdleSideTest, ItStopsForAMajorityThatWaitsAndRemembersThat) {
  for (const Standing& member : retired_) EXPECT_TRUE(DecisionOf(member).yields);
  for (const Standing& member : current_) {
    EXPECT_EQ(DecisionOf(member).step, Decision::Step::kWait);
    EXPECT_FALSE(DecisionOf(member).yields);
  }
}

TEST_F(IdleSideTest, ItStopsIfAnyMemberOfTheMajorityKnowsWhenThatHasGoneOn) {
  for (Standing& killed : current_) {
    const Standing before = killed;
    killed.mutable_ancestry()->mutable_terms(1)->clear_began_at();
    EXPECT_TRUE(RetiredStop()) << killed.member_id();
    killed = before;
  }
  CutAncestry(10, current_[1].mutable_ancestry());
  EXPECT_TRUE(RetiredStop());
}

TEST_F(IdleSideTest, ItsLastMemberStopsWithoutALeader) {
  retired_[0].set_has_leader(false);
  retired_[1] = {};
  EXPECT_TRUE(RetiredStop());
}

TEST_F(IdleSideTest, ItStopsForAMajorityThatHasBegunToServeLater) {
  for (Standing& member : current_) {
    member.set_waits(false);
    member.set_has_leader(true);
    member.set_serves_since(400);
  }
  EXPECT_TRUE(RetiredStop());
  EXPECT_EQ(DecisionOf(current_[0]).step, Decision::Step::kRun);
  retired_[1].set_written_index(12);
  EXPECT_FALSE(RetiredStop());
  EXPECT_EQ(DecisionOf(current_[0]).step, Decision::Step::kWait);
}

TEST_F(IdleSideTest, AWriteKeepsItServingEvenIfOnlyItsLeaderHasThat) {
  for (const uint64_t index : {0, 11, 15, 16}) {
    retired_[1].set_written_index(index);
    EXPECT_FALSE(RetiredStop()) << index;
  }
}

TEST_F(IdleSideTest, AnAcceptedLossKeepsItServing) {
  retired_[1].set_rollback_index(12);
  retired_[1].set_rollback_is_unasked(true);
  EXPECT_TRUE(RetiredStop());
  retired_[1].set_rollback_is_unasked(false);
  EXPECT_FALSE(RetiredStop());
}

TEST_F(IdleSideTest, AMinorityDoesNotStopIt) {
  current_[1].set_log(Standing::DAMAGED);
  EXPECT_FALSE(RetiredStop());
}

TEST_F(IdleSideTest, CopiesOfWhichItCountsOnNoneDoNotStopIt) {
  current_[0] = Member(3, false);
  EXPECT_FALSE(RetiredStop());
}

TEST_F(IdleSideTest, ASideThatHasBegunWhileItServedDoesNotStopIt) {
  for (Standing& member : retired_) member.set_serves_since(150);
  EXPECT_FALSE(RetiredStop());
}

TEST_F(IdleSideTest, ARecoveredMemberStopsItOnlyOnceThatHasGrown) {
  for (Standing& member : current_) member.set_founding_id(9);
  EXPECT_TRUE(RetiredStop());
  current_[0].mutable_voters()->Truncate(1);
  current_[1] = {};
  EXPECT_FALSE(RetiredStop());
}

// Member 2 was recovered at its new address, and has served since the time 200. Its retired host has taken a write.
TEST_F(IdleSideTest, ARecoveredCopyYieldsOnlyToAnOriginalThatHasAllItsEntries) {
  for (Standing& member : retired_) member.set_written_index(15);
  current_[0] = {};
  Standing& copy = current_[1];
  copy.set_founding_id(9);
  copy.mutable_voters()->Clear();
  copy.add_voters(2);
  copy.set_waits(false);
  copy.set_has_leader(true);
  copy.set_leads(true);
  copy.set_serves_since(200);
  copy.mutable_recovery()->set_founding_id(8);
  for (const uint64_t kept : {10, 11}) {
    copy.mutable_recovery()->set_last_index(kept);
    EXPECT_EQ(DecisionOf(retired_[1]).step == Decision::Step::kRun, kept == 10);
    EXPECT_EQ(DecisionOf(copy).step == Decision::Step::kRun, kept == 11);
  }
}

// The state of member 1 is from before the entries of its log, as after a crash.
TEST_F(IdleSideTest, ARemovalCountsEvenIfOnlyTheLogHasIt) {
  const auto has_removed = [](uint64_t id, raft::EntryId last, std::initializer_list<uint64_t> voters) {
    Standing member = Member(1, /*is_retired=*/false);
    member.clear_voters();
    raft::Membership newest;
    for (const uint64_t voter : voters) newest.voters.emplace_back(voter);
    DescribeLog(raft::Index(1), last, newest, &member);
    joining::DoubtfulHeir heir;
    heir.set_member_id(id);
    heir.mutable_recovery()->set_founding_id(8);
    heir.mutable_recovery()->set_last_term(3);
    heir.mutable_recovery()->set_last_index(11);
    return HasRemoved(member, heir);
  };
  const raft::EntryId later{raft::Term(3), raft::Index(13)};
  EXPECT_TRUE(has_removed(3, later, {1, 2}));
  EXPECT_FALSE(has_removed(3, later, {1, 2, 3}));
  EXPECT_TRUE(has_removed(4, later, {1, 2, 3}));
  EXPECT_FALSE(has_removed(4, later, {1, 2, 3, 4}));
  // A former leader's log can be longer, and still be from before the admission.
  EXPECT_FALSE(has_removed(4, {raft::Term(2), raft::Index(13)}, {1, 2, 3}));
}

TEST_F(IdleSideTest, AMemberWhoseStateIsFromBeforeAnAdmissionTakesTheAddressFromItsPeers) {
  Standing own = Member(1, /*is_retired=*/false);
  own.mutable_members()->RemoveLast();
  Standing copy = Member(3, /*is_retired=*/false);
  copy.set_peer_urls(0, "elsewhere");
  copy.set_founding_id(9);
  copy.mutable_recovery()->set_founding_id(8);
  copy.mutable_recovery()->set_last_term(3);
  copy.mutable_recovery()->set_last_index(13);
  copy.clear_voters();
  copy.add_voters(3);
  copy.mutable_members()->DeleteSubrange(0, 2);
  Survey survey;
  survey.answers = {copy};
  EXPECT_FALSE(FindDoubtfulHeir(own, survey).has_value());
  survey.answers.push_back(Member(2, /*is_retired=*/false));
  EXPECT_TRUE(FindDoubtfulHeir(own, survey).has_value());
}

}  // namespace
}  // namespace keel::server
