#include "server/cluster/peer/ancestry.h"

#include <gtest/gtest.h>
#include <map>
#include "server/cluster/peer/peer_identity.h"

namespace keel::server {
namespace {

// `terms` maps the index of each term's first entry to the term.
joining::Ancestry Committed(const std::map<uint64_t, uint64_t>& terms, uint64_t commit) {
  std::vector<raft::TermRun> runs;
  runs.reserve(terms.size());
  for (const auto& [first, term] : terms) runs.push_back({raft::Index(first), raft::Term(term)});
  return AncestryOfLog(runs, raft::Index(commit));
}

TEST(AncestryTest, LagTruncationAndUncommittedEntriesAreNoFork) {
  const joining::Ancestry whole = Committed({{1, 1}, {10, 2}, {20, 4}}, 30);
  EXPECT_EQ(FindFork(whole, Committed({{1, 1}}, 9)), std::nullopt);
  EXPECT_EQ(FindFork(whole, Committed({{25, 4}}, 99)), std::nullopt);
  EXPECT_EQ(FindFork(whole, Committed({{1, 1}, {10, 2}, {15, 3}}, 14)), std::nullopt);
}

TEST(AncestryTest, OneLostEntryIsAForkAlsoAfterTheLogsTruncation) {
  const joining::Ancestry kept = MergeAncestries(Committed({{1, 1}, {10, 2}}, 10), Committed({{5000, 2}}, 6000));
  EXPECT_EQ(FindFork(kept, Committed({{1, 1}}, 10)), 10u);
  EXPECT_EQ(FindFork(Committed({{1, 1}, {12, 2}}, 20), kept), 10u);
}

TEST(AncestryTest, AForkIsNeverOverlookedHoweverManyElectionsFollow) {
  const joining::Ancestry holder = Committed({{1, 1}}, 2);
  const joining::Ancestry laggard = Committed({{1, 1}}, 1);
  joining::Ancestry ancestry = laggard;
  for (uint64_t term = 2; term <= kAncestryTermsMax + 10; ++term) {
    ExtendAncestry(Committed({{term, term}}, term).terms(0), &ancestry);
    ASSERT_TRUE(MayHaveForked(holder, ancestry)) << term;
    ASSERT_EQ(MayHaveForked(laggard, ancestry), term > kAncestryTermsMax) << term;
  }
  EXPECT_EQ(ancestry.terms_size(), kAncestryTermsMax);
  EXPECT_TRUE(MayHaveForked(ancestry, holder));
  EXPECT_FALSE(MayHaveForked(ancestry, Committed({{11, 11}}, 11)));
  EXPECT_FALSE(MayHaveForked(ancestry, {}));
  EXPECT_EQ(MergeAncestries(ancestry, Committed({{100, 9000}}, 100)).terms_size(), 1);
}

TEST(AncestryTest, OnlyAnEntryThatTheLogHasIsRecalledAsCommitted) {
  const auto recalled = [](const joining::Ancestry& ancestry) {
    raft::InitialState initial;
    initial.term_runs = {{raft::Index(1), raft::Term(1)}, {raft::Index(5), raft::Term(3)}};
    initial.last = raft::Index(9);
    RecallCommit(ancestry, &initial);
    return initial.hard_state.commit.value();
  };
  EXPECT_EQ(recalled(Committed({{5, 3}}, 8)), 8u);
  EXPECT_EQ(recalled(Committed({{5, 3}}, 10)), 0u);
  EXPECT_EQ(recalled(Committed({{5, 2}}, 8)), 0u);
}

TEST(AncestryTest, AMemberInheritsTheLeadersPastWithAnEntryOfItsTerm) {
  LiveAncestry joiner;
  ASSERT_TRUE(joiner.NoteLeader(raft::Term(4), 1, Committed({{1, 1}, {10, 2}, {20, 4}}, 30).SerializeAsString()).ok());
  EXPECT_TRUE(joiner.NoteCommitted(raft::Index(15), {raft::Term(2), raft::Index(15)}).ok());
  EXPECT_EQ(joiner.Get().terms_size(), 1);
  EXPECT_TRUE(joiner.NoteCommitted(raft::Index(20), {raft::Term(4), raft::Index(21)}).ok());
  EXPECT_EQ(FindFork(joiner.Get(), Committed({{1, 1}}, 10)), 10u);
  EXPECT_EQ(joiner.NewestTerm().last_index(), 21u);
}

TEST(AncestryTest, ALeaderIsRefusedForAForkThatHasComeAfterItsHello) {
  const std::string hello = Committed({{1, 1}, {10, 2}}, 12).SerializeAsString();
  EXPECT_TRUE(LiveAncestry(Committed({{1, 1}}, 9)).NoteLeader(raft::Term(2), 1, hello).ok());
  EXPECT_FALSE(LiveAncestry(Committed({{1, 1}}, 10)).NoteLeader(raft::Term(2), 1, hello).ok());
}

TEST(AncestryTest, TwoLeadersOfOneTermRefuseEachOther) {
  const auto lead = [](const PeerSelf& self) {
    ASSERT_TRUE(self.ancestry->NoteLeader(raft::Term(2), self.process, "").ok());
    EXPECT_TRUE(self.ancestry->NoteCommitted(raft::Index(5), {raft::Term(2), raft::Index(9)}).ok());
  };
  PeerIdentity first({.id = raft::MemberId(1), .process = 11});
  const PeerIdentity second({.id = raft::MemberId(2), .process = 22});
  first.Expect(second.self(), 1);
  lead(first.own());
  EXPECT_TRUE(first.Judge(second.HelloTo(first.self())).accepted());
  EXPECT_FALSE(first.NoteLeader(second.HelloTo(first.self()), {.term = raft::Term(2), .body = raft::Heartbeat()}).ok());
  lead(second.own());
  EXPECT_FALSE(first.Judge(second.HelloTo(first.self())).accepted());
}

TEST(AncestryTest, AnEntryIsRuledOutByAnotherTermOrByOneThatHasBegunLater) {
  joining::Ancestry ancestry = Committed({{1, 1}, {10, 3}}, 30);
  ancestry.mutable_terms(1)->set_began_at(100);
  const auto rules_out = [&ancestry](uint64_t term, uint64_t index, int64_t micros) {
    return RulesOut(ancestry, {raft::Term(term), raft::Index(index)}, 0, absl::FromUnixMicros(micros));
  };
  EXPECT_FALSE(rules_out(1, 9, 50));
  EXPECT_TRUE(rules_out(1, 10, 50));
  EXPECT_TRUE(rules_out(3, 10, 50));
  EXPECT_FALSE(rules_out(3, 10, 150));
  EXPECT_EQ(FirstElectionAfter(ancestry, absl::FromUnixMicros(50)), absl::FromUnixMicros(100));
}

TEST(AncestryTest, TheLeadersProcessOutranksTheClocks) {
  joining::Ancestry ancestry = Committed({{10, 3}}, 30);
  ancestry.mutable_terms(0)->set_began_at(100);
  ancestry.mutable_terms(0)->set_leader_process(7);
  const raft::EntryId entry{raft::Term(3), raft::Index(20)};
  EXPECT_FALSE(RulesOut(ancestry, entry, 7, absl::FromUnixMicros(50)));
  EXPECT_TRUE(RulesOut(ancestry, entry, 8, absl::FromUnixMicros(150)));
}

TEST(AncestryTest, AnObserverInheritsLeadersButNoEntriesAndNoFork) {
  joining::Ancestry leaders = Committed({{1, 1}, {10, 3}}, 30);
  leaders.mutable_terms(1)->set_leader_process(7);
  LiveAncestry observer(Committed({{15, 3}}, 20));
  observer.Inherit(leaders);
  EXPECT_EQ(LeaderOf(observer.Get(), 3), 7u);
  EXPECT_EQ(LeaderOf(observer.Get(), 2), 0u);
  EXPECT_EQ(observer.Get().terms_size(), 2);
  EXPECT_EQ(observer.NewestTerm().last_index(), 20u);
  LiveAncestry forked(Committed({{1, 1}, {15, 3}}, 20));
  forked.Inherit(leaders);
  EXPECT_EQ(LeaderOf(forked.Get(), 3), 0u);
}

TEST(AncestryTest, ALateFollowerTakesTheBeginningOfATermFromItsLeader) {
  joining::Ancestry leaders = Committed({{1, 1}, {10, 3}}, 30);
  leaders.mutable_terms(1)->set_began_at(100);
  for (const auto& [hello, began_at] : {std::pair(leaders.SerializeAsString(), 100), std::pair(std::string(), 0)}) {
    LiveAncestry follower(Committed({{1, 1}}, 5));
    ASSERT_TRUE(follower.NoteLeader(raft::Term(3), 1, hello).ok());
    EXPECT_TRUE(follower.NoteCommitted(raft::Index(10), {raft::Term(3), raft::Index(31)}).ok());
    EXPECT_EQ(follower.NewestTerm().began_at(), began_at);
  }
  LiveAncestry founder;
  ASSERT_TRUE(founder.NoteLeader(raft::Term(2), 1, "").ok());
  EXPECT_TRUE(founder.NoteCommitted(raft::Index(2), {raft::Term(2), raft::Index(2)}).ok());
  EXPECT_NE(founder.NewestTerm().began_at(), 0);
}

}  // namespace
}  // namespace keel::server
