// The rows of the table in server/cluster/healing/README.md that the simulation, whose members all have --join, lacks.

#include "server/cluster/healing/decision.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include "absl/strings/str_cat.h"
#include "server/cluster/healing/remember.h"
#include "server/cluster/healing/token_expiry.h"
#include "server/cluster/healing/way_out.h"
#include "server/cluster/peer/ancestry.h"

namespace keel::server {
namespace {

// Member 1 of five starts.
class DecisionTest : public ::testing::Test {
 protected:
  using enum Decision::Step;

  DecisionTest() { now_.own.set_waits(true); }

  static joining::Standing Sound(uint64_t id) {
    joining::Standing standing;
    standing.set_cluster_id(7);
    standing.set_founding_id(8);
    standing.set_member_id(id);
    standing.set_directory_id(id);
    standing.add_peer_urls(absl::StrCat(id));
    StateSummary state{.applied_index = 10, .membership_index = 1};
    raft::Membership membership;
    for (const uint64_t each : {1, 2, 3, 4, 5}) {
      state.members.push_back({.id = each, .peer_urls = {absl::StrCat(each)}, .directory = {.id = each}});
      membership.voters.emplace_back(each);
    }
    DescribeState(state, &standing);
    DescribeLog(raft::Index(1), {raft::Term(2), raft::Index(10)}, membership, &standing);
    DescribeRecord({}, &standing);
    return standing;
  }
  joining::Standing& Answers(uint64_t id) { return survey_.answers.emplace_back(Sound(id)); }
  Decision::Step Next() const { return Decide(now_, survey_).step; }

  Situation now_{.own = Sound(1), .waited = kPatienceTimeouts};
  Survey survey_;
};

TEST_F(DecisionTest, AForcedStartWaitsForTheOthersAndYieldsToANewerLogOrAMajority) {
  now_.flags.forces = true;
  EXPECT_EQ(Next(), kRecover);
  now_.waited = 0;
  EXPECT_EQ(Next(), kWait);
  Answers(2).set_last_index(11);
  EXPECT_EQ(Next(), kRefuse);
  Answers(3);
  EXPECT_EQ(Next(), kRun);
}

TEST_F(DecisionTest, OnlyOneOfTwoMembersWithEqualLogsRecovers) {
  now_.flags.forces = true;
  Answers(2).set_asks_to_recover(true);
  EXPECT_EQ(Next(), kRefuse);
  now_.flags = {.recover = now_.own.recovery_token()};
  EXPECT_EQ(Next(), kRun);
  now_ = {.own = Sound(3), .waited = kPatienceTimeouts, .flags = {.forces = true}};
  now_.own.set_waits(true);
  EXPECT_EQ(Next(), kRecover);
}

TEST_F(DecisionTest, AForcedStartPassesOverNoMissingLogAndNoFounding) {
  now_.flags.forces = true;
  joining::Standing& other = Answers(2);
  other.set_log(joining::Standing::MISSING);
  other.set_synced_index(10);
  EXPECT_EQ(Next(), kRecover);
  other.set_synced_index(11);
  EXPECT_EQ(Next(), kRefuse);
  survey_ = {};
  now_.own.clear_founding_id();
  now_.own.set_is_outside(true);
  EXPECT_EQ(Next(), kRun);
}

TEST_F(DecisionTest, AMemberFormsAnEmptyClusterOnlyIfNobodyKnowsOfData) {
  now_ = {.flags = {.joins = true}};
  joining::Standing& other = survey_.answers.emplace_back();
  EXPECT_EQ(Next(), kApply);
  FirstData& data = now_.first_data.emplace(FirstData{.archive_dir = "archive", .restore_from = ""});
  EXPECT_EQ(Next(), kWait);  // A cluster may yet call.
  now_.waited = 2;
  EXPECT_EQ(Next(), kFound);
  data.archive_error = "no rights";
  EXPECT_THAT(Decide(now_, survey_).cause, ::testing::HasSubstr("cannot be checked (no rights)"));
  data.archive_error.clear();
  data.has_archived_files = true;
  EXPECT_EQ(Next(), kWait);
  data.has_archived_files = false;
  other.set_archive_is_in_use(true);
  EXPECT_EQ(Next(), kWait);
  now_.flags.forms_empty = data.has_archived_files = true;
  EXPECT_EQ(Next(), kFound);
  other.mutable_restore_source()->set_is_spent(true);
  EXPECT_EQ(Next(), kWait);
  data.repeats_restore = true;
  EXPECT_EQ(Next(), kFound);
  other.set_restores(true);
  EXPECT_EQ(Next(), kWait);
}

TEST_F(DecisionTest, AMemberRestoresNothingThatAnotherSourceMayOutdo) {
  now_ = {.waited = 2, .flags = {.joins = true}};
  joining::Standing& other = survey_.answers.emplace_back();
  FirstData& data = now_.first_data.emplace(FirstData{.archive_dir = "archive", .restore_from = "backup"});
  data.source.set_backup_id(1);
  other.set_archived_revision(20);
  EXPECT_EQ(Next(), kFound);
  EXPECT_EQ(RevisionLeftInArchives(data, survey_), 20);
  other.mutable_restore_source()->set_backup_id(3);
  EXPECT_EQ(Next(), kWait);
  other.clear_restore_source();
  data.source.set_is_spent(true);
  EXPECT_EQ(Next(), kWait);
  *other.mutable_restore_source() = data.source;
  data.source.clear_is_spent();
  EXPECT_EQ(Next(), kWait);
  data.repeats_restore = true;
  EXPECT_EQ(Next(), kFound);
  other.clear_restore_source();

  data.restore_from = data.archive_dir;
  data.source.Clear();
  data.source.set_archive_revision(data.archived_revision = 19);
  EXPECT_EQ(Next(), kWait);
  data.source.set_archive_revision(data.archived_revision = 20);
  EXPECT_EQ(Next(), kFound);
  other.mutable_restore_source()->set_archive_revision(21);
  EXPECT_EQ(Next(), kWait);
}

TEST_F(DecisionTest, AMemberTakesOnlyANameThatIsFree) {
  now_.own.set_name("n2");
  now_.last_name = "n1";
  EXPECT_EQ(Next(), kRun);
  Answers(3).mutable_members(1)->set_name("n2");
  EXPECT_TRUE(Decide(now_, survey_).is_misnamed);
  now_.names = {{1, "n1"}, {2, "n2"}};
  survey_.answers[0].mutable_members()->DeleteSubrange(1, 1);
  EXPECT_EQ(Next(), kRun);
  survey_ = {};
  EXPECT_EQ(Next(), kWait);
  now_.flags.forces = true;
  EXPECT_EQ(Next(), kRecover);
  now_.was_forced_since = true;
  EXPECT_EQ(Next(), kWait);
  Answers(2).set_name("n2");
  EXPECT_EQ(Next(), kWait);
  survey_.answers[0].set_name("n1");
  EXPECT_EQ(Next(), kRun);
}

TEST_F(DecisionTest, ATokenAgainstAnotherClusterEndsWhenThatServesAgain) {
  now_.flags = {.joins = true, .place = "here"};
  now_.own.mutable_voters()->Truncate(1);
  const auto meet_it = [this] {
    for (const uint64_t id : {2, 3}) Answers(id).set_cluster_id(9);
    survey_.answers[0].set_has_leader(true);
    Remember(now_, survey_, Decide(now_, survey_), &now_.record);
    survey_ = {};
  };
  meet_it();
  const std::string reason = Decide(now_, survey_).reason;
  now_.flags.recover = UnlessExpired(reason.substr(reason.rfind('=') + 1), now_.time);
  EXPECT_EQ(UnlessExpired(reason.substr(reason.rfind('=') + 1), now_.time + absl::Hours(1)), "");
  EXPECT_EQ(Next(), kRun);
  meet_it();
  EXPECT_EQ(Next(), kWait);
  now_.flags.place = "at home";
  EXPECT_EQ(Next(), kRun);
}

TEST_F(DecisionTest, OnlyTheStartThatHasClaimedTheFlagIsForced) {
  now_.flags.forces = true;
  Answers(2).set_last_index(11);
  Remember(now_, survey_, Decide(now_, survey_), &now_.record);
  survey_ = {};
  EXPECT_EQ(Next(), kRun);
  now_.flags.holds_force = true;
  EXPECT_EQ(Next(), kRecover);
}

TEST_F(DecisionTest, OnlyARollbackAfterAForkGivesItUp) {
  survey_.answers.reserve(3);
  *now_.own.mutable_ancestry() = AncestryOfLog({{{raft::Index(2), raft::Term(2)}}}, raft::Index(10));
  joining::Standing& leader = Answers(2);
  *leader.mutable_ancestry() = AncestryOfLog({{{raft::Index(8), raft::Term(3)}}}, raft::Index(10));
  leader.set_leads(true);
  leader.set_rollback_index(7);
  EXPECT_EQ(Next(), kWait);
  leader.set_rollback_index(9);
  *Answers(3).mutable_ancestry() = leader.ancestry();
  EXPECT_EQ(Next(), kWait);  // The other three may have served since.
  *Answers(4).mutable_ancestry() = leader.ancestry();
  EXPECT_TRUE(Decide(now_, survey_).drops_fork);
  leader.set_rollback_is_unasked(true);
  EXPECT_EQ(Next(), kWait);
}

TEST_F(DecisionTest, AnElectionDoesNotEndAForkWithinOneTerm) {
  *now_.own.mutable_ancestry() = AncestryOfLog({{{raft::Index(2), raft::Term(2)}}}, raft::Index(10));
  joining::Standing& leader = Answers(2);
  leader.set_leads(true);
  leader.set_last_term(4);
  now_.record.set_refused_term(3);
  EXPECT_EQ(Next(), kRun);
  now_.record.set_refused_term(2);
  EXPECT_EQ(Next(), kWait);
}

TEST_F(DecisionTest, AFollowerStopsIfItsOwnLeaderIsOnTheOtherSide) {
  *now_.own.mutable_ancestry() = AncestryOfLog({{{raft::Index(2), raft::Term(2)}}}, raft::Index(10));
  now_.own.set_waits(false);
  now_.own.set_has_leader(true);
  joining::Standing& leader = Answers(2);
  *leader.mutable_ancestry() = AncestryOfLog({{{raft::Index(8), raft::Term(3)}}}, raft::Index(10));
  leader.set_leads(true);
  now_.leader_id = 3;
  EXPECT_EQ(Next(), kRun);
  now_.leader_id = 2;
  EXPECT_EQ(Next(), kWait);
}

TEST_F(DecisionTest, ASideYieldsOnlyToAnElderMajorityWithOneOfItsMembers) {
  survey_.answers.reserve(2);
  now_.own.set_waits(false);
  now_.own.set_has_leader(true);
  now_.own.set_serves_since(20);
  Answers(2).set_leads(true);
  joining::Standing& rival = Answers(3);
  rival.set_founding_id(9);
  rival.set_leads(true);
  rival.set_has_leader(true);
  rival.set_serves_since(10);
  EXPECT_EQ(Next(), kRun) << "the rival has no followers";
  now_.rivalled = kPatienceTimeouts;
  EXPECT_EQ(Next(), kWait) << "its followers are only out of reach";
  now_.rivalled = 0;
  rival.clear_voters();
  rival.add_voters(3);
  EXPECT_EQ(Next(), kWait);
  survey_.answers[0].set_serves_since(5);
  EXPECT_EQ(Next(), kRun) << "the leader of this side is the eldest";
  now_.own.set_rollback_index(9);
  EXPECT_EQ(Next(), kWait) << "that time is from before this side's rollback";
  rival.clear_members();
  now_.own.mutable_members()->DeleteSubrange(2, 1);
  EXPECT_EQ(Next(), kRun) << "the sides have removed each other";
}

TEST_F(DecisionTest, ALeaderThatHasForgottenItsOwnEntryOutranksNobody) {
  const auto leader = [](uint64_t id, int64_t since, joining::Ancestry ancestry) {
    joining::Standing standing = Sound(id);
    standing.set_leads(true);
    standing.set_has_leader(true);
    standing.set_serves_since(since);
    standing.set_last_term(EndOf(ancestry).term.value());
    ancestry.mutable_terms(0)->set_leader_process(11);
    *standing.mutable_ancestry() = std::move(ancestry);
    return standing;
  };
  joining::Standing elder = leader(1, 10, AncestryOfLog({{{raft::Index(2), raft::Term(2)}}}, raft::Index(11)));
  elder.set_last_index(11);
  joining::Standing younger = leader(
      2, 20, AncestryOfLog({{{raft::Index(2), raft::Term(2)}, {raft::Index(8), raft::Term(3)}}}, raft::Index(10)));
  const auto stops = [this](const joining::Standing& own, const joining::Standing& other) {
    now_ = {.own = own, .rivalled = kPatienceTimeouts};
    survey_.answers = {other};
    return Decide(now_, survey_).yields;
  };
  // The younger side may be copies, which have changed their membership in a term of their own.
  for (const uint64_t changed_at : {1, 7, 8}) {
    younger.set_membership_index(changed_at);
    EXPECT_EQ(stops(elder, younger), changed_at == 7);
    EXPECT_EQ(stops(younger, elder), changed_at != 7);
  }
  // The digests show a forgotten entry, however often the membership has changed since.
  for (joining::Standing* const side : {&elder, &younger}) {
    joining::Marks::Mark& mark = *side->mutable_ancestry()->mutable_marks()->add_marks();
    mark.set_index(6);
    mark.set_digest(side->member_id());
  }
  younger.mutable_ancestry()->mutable_terms(1)->set_began_at(30);
  EXPECT_TRUE(stops(elder, younger));
  EXPECT_FALSE(stops(younger, elder));
  // The resumed leader hands over when it stops.
  joining::Ancestry::Term next = TermOf({raft::Term(3), raft::Index(12)}, 12);
  next.set_began_at(40);
  ExtendAncestry(next, elder.mutable_ancestry());
  elder.set_last_term(3);
  elder.set_last_index(12);
  EXPECT_TRUE(stops(elder, younger));
  EXPECT_FALSE(stops(younger, elder));
}

TEST_F(DecisionTest, RemovedMembersHaveServedOnlySinceTheirLastElection) {
  const auto leader = [](uint64_t id, int64_t since, uint64_t first_index) {
    joining::Standing standing = Sound(id);
    standing.set_leads(true);
    standing.set_has_leader(true);
    standing.set_serves_since(since);
    *standing.mutable_ancestry() =
        AncestryOfLog({{{raft::Index(2), raft::Term(2)}, {raft::Index(first_index), raft::Term(3)}}}, raft::Index(10));
    return standing;
  };
  joining::Standing removed = leader(1, 10, 8);
  joining::Standing current = leader(2, 20, 6);
  current.set_membership_index(7);
  current.mutable_members()->DeleteSubrange(0, 1);
  const auto stops = [this](const joining::Standing& own, const Survey& survey) {
    return Decide({.own = own, .rivalled = kPatienceTimeouts}, survey).yields;
  };
  for (const int64_t elected_at : {30, 15}) {
    removed.mutable_ancestry()->mutable_terms(1)->set_began_at(elected_at);
    EXPECT_EQ(stops(removed, {.answers = {current}}), elected_at == 30);
    EXPECT_EQ(stops(current, {.answers = {removed}}), elected_at == 15);
  }
  // The rest of a side stops too, although the rival lists only the member that has stopped first.
  joining::Standing newcomer = current;
  newcomer.set_member_id(6);
  newcomer.set_directory_id(6);
  newcomer.set_peer_urls(0, "6");
  current.set_waits(true);
  current.clear_leads();
  current.clear_has_leader();
  current.set_has_yielded(true);
  EXPECT_TRUE(stops(newcomer, {.answers = {removed, current}}));
}

TEST_F(DecisionTest, AMemberThatHasYieldedFollowsOnlyAMajorityOfItsSide) {
  survey_.answers.reserve(3);
  now_.own.set_has_yielded(true);
  now_.own.set_is_set_back(true);
  joining::Standing& leader = Answers(2);
  leader.set_leads(true);
  leader.set_has_leader(true);
  EXPECT_EQ(Next(), kWait);
  for (const uint64_t id : {3, 4}) Answers(id).set_has_leader(true);
  EXPECT_EQ(Next(), kRun);
}

TEST_F(DecisionTest, AStartingSideRemembersThatItsCopiesServeWithMoreEntries) {
  *now_.own.mutable_ancestry() = AncestryOfLog({{{raft::Index(2), raft::Term(2)}}}, raft::Index(10));
  for (const uint64_t id : {2, 3}) *Answers(id).mutable_ancestry() = now_.own.ancestry();
  for (const uint64_t id : {1, 2, 3, 4, 5}) {
    joining::Standing& copy = Answers(id);
    copy.set_has_leader(true);
    copy.set_last_index(20);
    *copy.mutable_ancestry() = AncestryOfLog({{{raft::Index(8), raft::Term(3)}}}, raft::Index(20));
  }
  EXPECT_TRUE(Decide(now_, survey_).yields);
  EXPECT_THAT(Decide(now_, survey_).reason, ::testing::HasSubstr("ends with entry 20, and this one with entry 10"));
  now_.own.set_last_index(21);
  EXPECT_FALSE(Decide(now_, survey_).yields);
}

TEST_F(DecisionTest, AnOlderCopyOfAWitnessDoesNotEndTheWait) {
  survey_.answers.reserve(4);
  for (const uint64_t id : {2, 3}) Answers(id);
  joining::Standing& witness = Answers(4);
  witness.set_name("n4");
  witness.set_state(joining::Standing::UNREADABLE);
  witness.set_waits(true);
  *witness.mutable_ancestry() = AncestryOfLog({{{raft::Index(2), raft::Term(2)}}}, raft::Index(20));
  Remember(now_, survey_, Decide(now_, survey_), &now_.record);
  DescribeRecord(now_.record, &now_.own);
  ASSERT_TRUE(now_.own.is_set_back());

  witness = Sound(4);
  witness.set_name("n4");
  Answers(5);
  for (joining::Standing& other : survey_.answers) {
    other.set_last_index(9);
    other.set_is_set_back(&other != &witness);
  }
  EXPECT_EQ(Next(), kWait);
  EXPECT_THAT(FindWayOut(now_.own, survey_, "").value_or(WayOut()).advice, ::testing::HasSubstr("seen with entry 20"));
  now_.own.set_witnessed_index(10);
  EXPECT_EQ(Next(), kRun);
  EXPECT_THAT(FindWayOut(now_.own, survey_, "").value_or(WayOut()).advice, ::testing::HasSubstr("why it waits"));
  now_.own.set_has_yielded(true);
  EXPECT_EQ(Next(), kWait);
}

TEST_F(DecisionTest, AMemberWaitsForTheCallOfALeaderThatItHasRefused) {
  now_.waited = 0;
  EXPECT_EQ(Next(), kRun);
  now_.record.set_refused_term(2);
  EXPECT_EQ(Next(), kWait);
  now_.waited = kPatienceTimeouts;
  EXPECT_EQ(Next(), kRun);
}

TEST_F(DecisionTest, NobodyRecoversWithoutAnUnreadableMemberThatSeemsForked) {
  now_.flags.forces = true;
  *now_.own.mutable_ancestry() = AncestryOfLog({{{raft::Index(2), raft::Term(2)}}}, raft::Index(10));
  joining::Standing& other = Answers(2);
  *other.mutable_ancestry() = AncestryOfLog({{{raft::Index(8), raft::Term(3)}}}, raft::Index(9));
  other.set_last_term(0);
  other.set_last_index(0);
  EXPECT_EQ(Next(), kRecover);
  other.set_state(joining::Standing::UNREADABLE);
  EXPECT_EQ(Next(), kRefuse);
}

TEST_F(DecisionTest, TheOtherSideOfAForkRemovesNoMemberOfAMajority) {
  *now_.own.mutable_ancestry() = AncestryOfLog({{{raft::Index(2), raft::Term(2)}}}, raft::Index(10));
  Answers(2);
  Answers(3);
  joining::Standing& other = Answers(4);
  other.set_caller_is_removed(true);
  EXPECT_EQ(Next(), kRetire);
  *other.mutable_ancestry() = AncestryOfLog({{{raft::Index(8), raft::Term(3)}}}, raft::Index(10));
  EXPECT_EQ(Next(), kRun);
}

TEST_F(DecisionTest, AnInterruptedRecoveryIsNotCompletedBesideALeader) {
  now_.own.mutable_voters()->Truncate(1);
  now_.record.set_recovers(true);
  now_.record.mutable_recovery()->set_founding_id(now_.own.founding_id());
  EXPECT_EQ(Next(), kRecover);
  Answers(2).set_has_leader(true);
  EXPECT_EQ(Next(), kRefuse);
  now_.flags.joins = true;
  EXPECT_EQ(Next(), kLeave);
}

TEST_F(DecisionTest, OlderCopiesOweOneRollbackOnlyIfTheirLaterEntriesAreGone) {
  const auto owed = [this] { return Decide(now_, survey_).unasked_rollback; };
  now_.own.set_is_set_back(true);
  now_.own.set_forgotten_index(12);
  joining::Standing& leader = Answers(2);
  leader.set_leads(true);
  EXPECT_EQ(owed(), std::nullopt);  // A former release has written the directory.
  now_.record.set_started_at(1);
  EXPECT_EQ(owed(), 0U);
  leader.set_has_leader(true);
  leader.set_leads(false);
  EXPECT_EQ(owed(), std::nullopt);  // A follower may only lag.
  leader.set_leads(true);
  leader.set_last_index(12);
  EXPECT_EQ(owed(), std::nullopt);
  now_.own.set_forgotten_term(2);
  now_.own.set_forgotten_leader(5);
  for (const uint64_t process : {6, 5}) {
    ExtendAncestry(TermOf({raft::Term(2), raft::Index(12)}, process), leader.mutable_ancestry());
    EXPECT_EQ(owed().has_value(), process != 5);
  }
  leader.set_unasked_rollback_id(77);
  EXPECT_EQ(owed(), 77U);
}

TEST_F(DecisionTest, ASlowArchiveDelaysOnlyAStartWithoutALeaderAndNotForLong) {
  now_.own.set_reads_archive(true);
  EXPECT_EQ(Next(), kRun);
  now_.waited = 0;
  EXPECT_EQ(Next(), kWait);
  Answers(2).set_leads(true);
  EXPECT_EQ(Next(), kRun);
}

TEST_F(DecisionTest, AStartingMemberWaitsForTheArchiveOfAnotherOne) {
  now_.waited = 0;
  Answers(2).set_reads_archive(true);
  EXPECT_EQ(Next(), kWait);
  now_.own.set_waits(false);
  EXPECT_EQ(Next(), kRun);
}

TEST_F(DecisionTest, WhatOneArchiveShowsStopsTheOthersUnlessTheyHaveGoneOnThemselves) {
  Answers(2);
  Answers(3);
  joining::Standing& archivist = Answers(4);
  archivist.set_is_superseded(true);
  EXPECT_EQ(Next(), kRun);  // A peer has told it, and so it may be the only one.
  archivist.set_superseded_start(2);
  EXPECT_TRUE(Decide(now_, survey_).witness.has_value());

  joining::Standing& other = survey_.answers.front();
  DescribeStarts({{.member_id = 4, .directory = {.id = 4, .starts = 2}}}, &other);
  EXPECT_EQ(Next(), kWait);
  DescribeStarts({{.member_id = 4, .directory = {.id = 4, .starts = 3}}}, &other);
  EXPECT_EQ(Next(), kRun);
  other = Sound(2);
  other.set_rollback_index(11);
  EXPECT_EQ(Next(), kRun);
  other = Sound(2);
  other.add_served_without(5);
  EXPECT_EQ(Next(), kWait);
  other.add_served_without(4);
  EXPECT_EQ(Next(), kRun);
  other = Sound(2);
  other.mutable_members()->DeleteSubrange(3, 1);
  EXPECT_EQ(Next(), kWait);
  other.set_membership_index(11);
  EXPECT_EQ(Next(), kRun);
}

TEST_F(DecisionTest, DataThatIsTooOldToCompareIsGivenUpOnlyWithAToken) {
  *now_.own.mutable_ancestry() = AncestryOfLog({{{raft::Index(2), raft::Term(2)}}}, raft::Index(10));
  joining::Standing& leader = Answers(2);
  *leader.mutable_ancestry() = AncestryOfLog({{{raft::Index(20), raft::Term(3)}}}, raft::Index(30));
  leader.set_leads(true);
  leader.set_rollback_index(25);
  EXPECT_EQ(Next(), kRun);
  leader.mutable_ancestry()->set_is_truncated(true);
  const Decision waiting = Decide(now_, survey_);
  ASSERT_EQ(waiting.step, kWait);
  const size_t token = waiting.reason.find('=') + 1;
  now_.flags.accept_data_loss = waiting.reason.substr(token, waiting.reason.find(' ', token) - token);
  EXPECT_TRUE(Decide(now_, survey_).drops_fork);
}

TEST_F(DecisionTest, ATokenPassesOverNoArchiveThatItsAdviceHasRead) {
  now_.flags = {.recover = now_.own.recovery_token(), .archive_lead = ArchiveLead()};
  joining::Standing& empty = survey_.answers.emplace_back();
  empty.set_archive_is_unread(true);
  EXPECT_EQ(Next(), kRecover);
  empty.set_awaits_archive(true);
  EXPECT_EQ(Next(), kWait);
  survey_ = {};
  now_.own.set_archive_is_unread(true);
  EXPECT_EQ(Next(), kWait);
  now_.flags.archive_lead = FindWayOut(now_.own, survey_, "")->archive_lead;
  EXPECT_EQ(Next(), kRecover);
  now_.own.set_archive_has_later_history(true);
  EXPECT_EQ(Next(), kRun);
}

TEST_F(DecisionTest, ATokenThatANewerLogHasOverruledIsVoid) {
  now_.flags.recover = now_.own.recovery_token();
  Answers(2).set_last_index(11);
  Remember(now_, survey_, Decide(now_, survey_), &now_.record);
  DescribeRecord(now_.record, &now_.own);
  survey_ = {};
  EXPECT_EQ(Next(), kRun);
}

TEST_F(DecisionTest, AMajorityInAnElectionOutranksAForcedMemberAndACounter) {
  now_.own.set_waits(false);
  now_.has_served = true;
  Answers(4).set_caller_is_outdated("a copy has started");
  EXPECT_EQ(Next(), kMarkOutdated);
  joining::Standing& forced = Answers(5);
  forced.set_founding_id(9);
  forced.set_has_leader(true);
  forced.set_caller_is_removed(true);
  Answers(2);
  EXPECT_EQ(Next(), kRetire);
  Answers(3);
  EXPECT_EQ(Next(), kRun);
}

TEST_F(DecisionTest, AnElderClusterAtTheAddressOfARemovedMemberIsNoRival) {
  joining::Standing& stray = Answers(5);
  stray.set_founding_id(9);
  stray.mutable_members()->DeleteSubrange(0, 4);
  stray.mutable_voters()->erase(stray.voters().begin(), stray.voters().end() - 1);
  stray.set_has_leader(true);
  stray.set_serves_since(1);
  Answers(2);
  Answers(3);
  EXPECT_EQ(Next(), kWait);
  // The state of the crashed member still lists it.
  now_.own.clear_voters();
  const raft::Membership newest{.voters = {raft::MemberId(1), raft::MemberId(2), raft::MemberId(3)}};
  DescribeLog(raft::Index(1), {raft::Term(2), raft::Index(12)}, newest, &now_.own);
  EXPECT_EQ(Next(), kRun);
}

TEST_F(DecisionTest, ASideThatHasYieldedNamesTheNextStepAndKeepsNoNewcomerOut) {
  joining::Standing& leader = Answers(2);
  leader.set_founding_id(9);
  leader.set_has_leader(true);
  leader.set_leads(true);
  leader.mutable_members(0)->clear_directory_id();
  now_.own.set_is_set_back(true);
  now_.own.set_has_yielded(true);
  EXPECT_THAT(Decide(now_, survey_).reason, ::testing::HasSubstr("add it there with an empty directory"));

  joining::Standing& stopped = Answers(3);
  stopped.set_has_yielded(true);
  stopped.set_membership_index(9);
  now_ = {.flags = {.expects_cluster = true}};
  now_.own.add_peer_urls("1");
  EXPECT_EQ(Next(), kEnter);
}

// A cluster that 0.1 has founded has the founding id zero.
TEST_F(DecisionTest, AMemberWhoseLogHasItsRemovalButNotTheCommitRetires) {
  for (const uint64_t founding : {8, 0}) {
    now_.own = Sound(1);
    now_.own.set_founding_id(founding);
    now_.own.clear_voters();
    DescribeLog(raft::Index(1), {raft::Term(2), raft::Index(11)}, {.voters = {raft::MemberId(2)}}, &now_.own);
    survey_ = {};
    joining::Standing& leader = Answers(2);
    leader.set_founding_id(founding);
    leader.set_has_leader(true);
    EXPECT_EQ(Next(), kRun);
    leader.set_caller_is_removed(true);
    EXPECT_EQ(Next(), kRetire) << founding;
  }
}

TEST_F(DecisionTest, AMemberWithoutAFoundingIdKeepsTheWritesThatARecoveryLacks) {
  now_.flags.joins = true;
  now_.own.set_founding_id(0);
  joining::Standing& heir = Answers(2);
  heir.set_leads(true);
  heir.set_caller_is_removed(true);
  heir.mutable_recovery()->set_last_term(2);
  heir.mutable_recovery()->set_last_index(9);
  EXPECT_EQ(Next(), kWait);
  heir.mutable_recovery()->set_last_index(10);
  EXPECT_EQ(Next(), kLeave);
}

TEST_F(DecisionTest, ASoleVoterThatReturnsAfterARecoveryIsNoMajority) {
  now_.flags.joins = true;
  now_.own.mutable_voters()->Truncate(1);
  joining::Standing& heir = Answers(2);
  heir.set_founding_id(9);
  heir.add_former_foundings(8);
  EXPECT_EQ(Next(), kWait);
}

TEST_F(DecisionTest, ARecoveredMemberDoesNotStartBesideTheLeaderOfItsFormerCluster) {
  now_.flags.joins = true;
  now_.own.mutable_voters()->Truncate(1);
  now_.own.set_founding_id(9);
  joining::Standing& former = Answers(2);
  EXPECT_EQ(Next(), kRun);
  former.set_leads(true);
  EXPECT_EQ(Next(), kWait);
}

TEST_F(DecisionTest, TheAdviceAsksOnlyOnceForTheLatestDirectoryOfAReplacedMember) {
  now_.own.set_name("n1");
  now_.own.set_is_outdated(true);
  joining::Standing& lister = Answers(2);
  lister.set_applied_index(11);
  for (joining::Standing::Member& listed : *lister.mutable_members()) listed.set_name(absl::StrCat("n", listed.id()));
  lister.mutable_members(0)->set_id(6);
  EXPECT_THAT(FindWayOut(now_.own, survey_, "").value_or(WayOut()).advice,
              ::testing::StartsWith("bring back n3, n4, n5 with the latest data, and start n1 on its latest"));
}

TEST_F(DecisionTest, AGivenUpMemberIsNotCalledOneOfAnotherCluster) {
  now_.own.set_name("n1");
  now_.own.set_founding_id(9);
  now_.own.add_former_foundings(8);
  Answers(2).set_name("n2");
  EXPECT_THAT(FindWayOut(now_.own, survey_, "").value_or(WayOut()).finding,
              ::testing::HasSubstr("n2 has data from before the recovery of n1"));
}

TEST_F(DecisionTest, AnOlderVersionThatHidesItsLogIsNotPassedOver) {
  joining::Standing& older = Answers(2);
  older.set_name("n2");
  older.clear_directory_id();
  older.clear_last_index();
  older.clear_recovery_token();
  EXPECT_THAT(FindWayOut(now_.own, survey_, "").value_or(WayOut()).advice,
              ::testing::StartsWith("restart n2 with the newer"));
  now_.flags.recover = now_.own.recovery_token();
  EXPECT_EQ(Next(), kRun);
}

TEST_F(DecisionTest, AVoterThatTakesItselfForAnObserverMakesNoMajority) {
  now_.flags.recover = now_.own.recovery_token();
  Answers(2);
  joining::Standing& forgetful = Answers(3);
  EXPECT_EQ(Next(), kRun);
  forgetful.mutable_members(2)->set_is_observer(true);
  EXPECT_EQ(Next(), kRecover);
}

TEST_F(DecisionTest, ANewMemberThatHearsNobodyAsksForTheOthersBeforeARestore) {
  now_.own.clear_members();
  now_.own.clear_membership_index();
  now_.own.clear_recovery_token();
  EXPECT_THAT(FindWayOut(now_.own, survey_, "").value_or(WayOut()).advice, ::testing::StartsWith("bring back any"));
}

TEST_F(DecisionTest, AnOldVolumeBesideARestoredClusterAdvisesNoRecovery) {
  for (const uint64_t id : {2, 3}) Answers(id).set_cluster_id(70);
  EXPECT_TRUE(FindWayOut(now_.own, survey_, "").has_value());
  survey_.answers[0].set_has_leader(true);
  EXPECT_FALSE(FindWayOut(now_.own, survey_, "").has_value());
}

TEST_F(DecisionTest, ALossIsAcceptedOnlyIfAVoterHoldsAllThatADamagedMemberDoes) {
  now_.own.set_log(joining::Standing::DAMAGED);
  now_.own.set_loss_token(now_.flags.accept_data_loss = "loss-1");
  joining::Standing& damaged = Answers(2);
  damaged.set_log(joining::Standing::DAMAGED);
  damaged.set_last_index(11);
  EXPECT_EQ(Next(), kWait);
  Answers(3).set_last_index(11);
  EXPECT_TRUE(Decide(now_, survey_).accepts_loss);
  now_.own.mutable_voters()->Truncate(1);  // The lost entries had made the others voters.
  EXPECT_EQ(Next(), kWait);
}

TEST_F(DecisionTest, AnEmptyMemberThatHearsOfItsClusterFoundsNone) {
  now_.own.clear_cluster_id();
  EXPECT_EQ(Next(), kFound);
  survey_.silent = {"a caller"};
  EXPECT_EQ(Next(), kWait);
  Answers(2).set_waits(true);
  EXPECT_EQ(Next(), kRefuse);
}

TEST_F(DecisionTest, AStateFromBeforeTheLogIsNoReplacement) {
  now_.own.set_state(joining::Standing::DAMAGED);
  now_.own.set_log_start(5);
  Answers(2).set_applied_index(4);
  EXPECT_EQ(Next(), kWait);
  Answers(3).set_applied_index(5);
  EXPECT_EQ(Next(), kCopyState);
  now_.own.set_log(joining::Standing::MISSING);  // The first index of a missing log is unknown.
  EXPECT_EQ(Next(), kWait);
  survey_.answers.back().set_has_leader(true);
  EXPECT_EQ(Next(), kCopyState);
}

TEST_F(DecisionTest, ARemovedMemberCopiesTheStateThatTheOthersWaitFor) {
  now_.flags.joins = true;
  now_.own.set_state(joining::Standing::DAMAGED);
  Answers(2).set_waits(true);  // Its state is from before the removal.
  joining::Standing& witness = Answers(3);
  witness.mutable_members()->DeleteSubrange(0, 1);
  witness.set_caller_is_removed(true);
  EXPECT_EQ(Fellows(now_.own, survey_).Unsettled(), &now_.own);
  EXPECT_EQ(Next(), kCopyState);
  witness.set_leads(true);
  EXPECT_EQ(Next(), kLeave);
}

TEST_F(DecisionTest, AMemberWhoseAdmissionWasLostJoinsAnew) {
  now_.flags.joins = true;
  joining::Standing& leader = Answers(2);
  leader.set_leads(true);
  leader.mutable_members()->DeleteSubrange(0, 1);
  EXPECT_EQ(Next(), kRun);
  leader.set_last_term(3);
  EXPECT_EQ(Next(), kLeave);
  leader.set_applied_index(9);
  EXPECT_EQ(Next(), kRun);
}

TEST_F(DecisionTest, AnyMemberOfARecoveredClusterCanShowThatItHasAllEntriesOfAnother) {
  now_.flags.joins = true;
  *now_.own.mutable_ancestry() = AncestryOfLog({{{raft::Index(2), raft::Term(2)}}}, raft::Index(10));
  joining::Standing& heir = Answers(6);
  heir.set_founding_id(9);
  heir.add_former_foundings(8);
  heir.set_leads(true);
  *heir.mutable_ancestry() = now_.own.ancestry();
  EXPECT_EQ(Next(), kWait);
  for (joining::Standing* const each : {&now_.own, &heir})
    each->mutable_ancestry()->mutable_terms(0)->set_leader_process(11);
  EXPECT_EQ(Next(), kLeave);
  now_.own.set_last_index(11);
  EXPECT_EQ(Next(), kWait);
}

TEST(TokenExpiryTest, ATokenLastsForAQuarterOfAnHourAtLeastAndHalfAnHourAtMost) {
  for (int minute = 0; minute < 60; ++minute) {
    const absl::Time now = absl::FromCivil(absl::CivilSecond(2026, 12, 31, 23, minute, 59), absl::UTCTimeZone());
    const std::string token = WithExpiry("loss-1", now);
    for (const int later : {-5, 0, 15}) EXPECT_EQ(UnlessExpired(token, now + absl::Minutes(later)), "loss-1");
    for (const int later : {-60, 30}) EXPECT_EQ(UnlessExpired(token, now + absl::Minutes(later)), "");
    EXPECT_EQ(UnlessExpired("4e-e93067c6", now), "4e-e93067c6");
  }
}

TEST(TokenExpiryTest, ThePartsComeOffInTurnAndLeaveAChecksumThatLooksLikeOne) {
  const absl::Time now = absl::FromUnixSeconds(1'800'000'000);
  for (const ArchiveLead& lead :
       {ArchiveLead(), {172, false, false}, {0, true, false}, {0, false, true}, {172, true, true}}) {
    const TokenTerms terms = ParseToken(FormatToken({"loss-a1234567", 40, lead}, now), now);
    EXPECT_EQ(terms.archive_lead, lead);
    EXPECT_EQ(terms.promised_index, 40);
    EXPECT_EQ(terms.token, "loss-a1234567");
    const TokenTerms plain = ParseToken(WithExpiry(terms.token, now), now);
    EXPECT_EQ(plain.archive_lead, ArchiveLead());
    EXPECT_EQ(plain.token, "loss-a1234567");
  }
}

}  // namespace
}  // namespace keel::server
