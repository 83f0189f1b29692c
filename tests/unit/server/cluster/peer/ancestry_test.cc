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

TEST(AncestryTest, AnAncestryKeepsItsNewestTermsAndYieldsToTheLog) {
  joining::Ancestry ancestry;
  for (uint64_t term = 1; term <= 300; ++term) ancestry = MergeAncestries(ancestry, Committed({{term, term}}, term));
  EXPECT_EQ(ancestry.terms_size(), kAncestryTermsMax);
  EXPECT_EQ(ancestry.terms().rbegin()->term(), 300u);
  EXPECT_EQ(MergeAncestries(ancestry, Committed({{100, 400}}, 100)).terms_size(), 1);
}

TEST(AncestryTest, TwoLeadersOfOneTermRefuseEachOther) {
  const raft::CoreStatus leading{.role = raft::Role::kLeader,
                                 .term = raft::Term(2),
                                 .commit = raft::Index(9),
                                 .committed_terms = {{raft::Index(5), raft::Term(2)}}};
  PeerIdentity first({.id = raft::MemberId(1), .process = 11});
  PeerIdentity second({.id = raft::MemberId(2), .process = 22});
  first.Expect(second.self(), 1);
  first.ExtendAncestry(leading);
  EXPECT_TRUE(first.Judge(second.HelloTo(first.self())).accepted());
  EXPECT_FALSE(first.NoteLeader(22, {.term = raft::Term(2), .body = raft::Heartbeat()}).ok());
  second.ExtendAncestry(leading);
  EXPECT_FALSE(first.Judge(second.HelloTo(first.self())).accepted());
}

}  // namespace
}  // namespace keel::server
