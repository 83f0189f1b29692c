#include "server/cluster/peer/marks.h"

#include <gtest/gtest.h>
#include "absl/strings/str_cat.h"
#include "base/random.h"
#include "raft/divergence.h"
#include "server/cluster/peer/peer_identity.h"

namespace keel::server {
namespace {

constexpr raft::MemberId kMarkedPeer{3};

// Commits the entries up to `last` in one term. Their contents depend on the `side`.
void CommitOnSide(char side, uint64_t last, LiveAncestry* member) {
  for (uint64_t index = member->NewestTerm().last_index() + 1; index <= last; ++index) {
    const raft::Entry entry{.id = {raft::Term(2), raft::Index(index)},
                            .payload = raft::Payload(absl::StrCat(std::string(1, side), index))};
    EXPECT_TRUE(member->NoteCommitted(entry.id.index, entry.id, {&entry, 1}).ok());
  }
}

struct ForkUnderOneLeader {
  uint64_t heard = 0;  // The leader has heard the peer for the last time at this entry.
  uint64_t shared = 0;
  uint64_t lost = 0;
  uint64_t reached = 0;

  bool IsFound() const {
    LiveAncestry leader;
    LiveAncestry peer;
    CommitOnSide('s', heard, &leader);
    leader.NoteHeard(kMarkedPeer);
    for (LiveAncestry* const member : {&leader, &peer}) CommitOnSide('s', shared, member);
    CommitOnSide('l', shared + lost, &peer);
    CommitOnSide('r', reached, &leader);
    joining::Marks thinned = leader.marks();
    ThinMarks(&thinned);
    const bool is_found = FindFork(thinned, MarksOfEnd(shared + lost, peer.marks())).has_value();
    EXPECT_TRUE(!is_found || MayHaveForked(leader.Get(), peer.Get()));
    return is_found;
  }
};

TEST(MarksTest, EvenOneLostEntryShowsIfFewWereOnTheirWay) {
  for (uint64_t heard = 1; heard < 20; ++heard) {
    for (const uint64_t under_way : {0, 1, 15}) {
      for (const uint64_t lost : {1, 2, 3, 70})
        EXPECT_TRUE((ForkUnderOneLeader{heard, heard + under_way, lost, 600}).IsFound()) << heard << " " << lost;
    }
  }
}

TEST(MarksTest, AForkShowsIfTheLostEntriesAreASeventhOfThoseOnTheirWay) {
  Random random(1);
  for (int i = 0; i < 100; ++i) {
    const uint64_t heard = 1 + random.Below(3000);
    const uint64_t under_way = random.Below(2000);
    const uint64_t lost = under_way / 7 + 1 + (i % 2 == 0 ? 0 : random.Below(3000));
    EXPECT_TRUE((ForkUnderOneLeader{heard, heard + under_way, lost, 12'000}).IsFound()) << i;
  }
}

TEST(MarksTest, APeerThatLagsHasNotForked) { EXPECT_FALSE((ForkUnderOneLeader{90, 100, 0, 5000}).IsFound()); }

TEST(MarksTest, ManyAbsentPeersShareTheBoundedRoom) {
  LiveAncestry leader;
  LiveAncestry first;
  CommitOnSide('s', 100, &first);
  CommitOnSide('l', 101, &first);
  for (uint64_t peer = 1; peer <= 100; ++peer) {
    CommitOnSide('s', peer * 100, &leader);
    leader.NoteHeard(raft::MemberId(peer));
  }
  joining::Marks marks = leader.marks();
  ThinMarks(&marks);
  EXPECT_LE(marks.marks_size(), kMarksMax);
  EXPECT_EQ(FindFork(marks, first.marks()), 101u);
  for (uint64_t peer = 1; peer <= 1000; ++peer) SetAnchor(peer, peer, &marks);
  EXPECT_EQ(marks.anchors_size(), kAnchorsMax);
}

TEST(MarksTest, MarksOutOfOrderTakeNoRoom) {
  joining::Marks marks;
  for (uint64_t i = 0; i < 5000; ++i) marks.add_marks()->set_index(i % 2 == 0 ? UINT64_MAX : 64);
  ThinMarks(&marks);
  EXPECT_EQ(marks.marks_size(), 1);
}

TEST(MarksTest, AFollowerInheritsTheMarksOfItsOwnSideAlone) {
  LiveAncestry leader;
  LiveAncestry follower;
  LiveAncestry peer;
  for (LiveAncestry* const member : {&leader, &follower, &peer}) CommitOnSide('s', 100, member);
  leader.NoteHeard(kMarkedPeer);
  CommitOnSide('l', 103, &peer);
  for (LiveAncestry* const member : {&leader, &follower}) CommitOnSide('r', 5000, member);
  follower.InheritMarks(peer.marks());
  EXPECT_FALSE(MayHaveForked(follower.Get(), leader.Get()));
  EXPECT_FALSE(MayHaveForked(follower.Get(), peer.Get()));
  follower.InheritMarks(leader.marks());
  CommitOnSide('r', 9000, &follower);
  EXPECT_EQ(FindFork(follower.Get(), peer.Get()), 101u);
}

TEST(MarksTest, AReplayKeepsTheMarksAndOtherDataReplacesThem) {
  LiveAncestry member;
  CommitOnSide('s', 10, &member);
  joining::Marks marks = member.marks();
  AddMark({.id = {raft::Term(2), raft::Index(8)}, .payload = raft::Payload("s8")}, &marks);
  EXPECT_EQ(EndOf(marks), 10u);
  AddMark({.id = {raft::Term(2), raft::Index(8)}, .payload = raft::Payload("r8")}, &marks);
  EXPECT_EQ(marks.marks_size(), 1);
  joining::Ancestry cut = member.Get();
  CutAncestry(7, &cut);
  EXPECT_EQ(EndOf(cut.marks()), 7u);
}

TEST(MarksTest, AnEntryThatWasUncommittedAtTheHelloIsComparedBeforeItIsApplied) {
  LiveAncestry leader;
  CommitOnSide('s', 10, &leader);
  leader.NoteHeard(kMarkedPeer);
  CommitOnSide('r', 1000, &leader);
  for (const std::string payload : {"r11", "l11"}) {
    LiveAncestry peer;
    CommitOnSide('s', 10, &peer);
    ASSERT_TRUE(peer.NoteLeader(raft::Term(3), 1, leader.Get().SerializeAsString()).ok());
    const raft::Entry entry{.id = {raft::Term(2), raft::Index(11)}, .payload = raft::Payload(payload)};
    EXPECT_EQ(raft::IsDiverged(peer.NoteCommitted(entry.id.index, entry.id, {&entry, 1})), payload == "l11");
    EXPECT_EQ(MayHaveForked(peer.Get(), leader.Get()), payload == "l11");
  }
}

TEST(MarksTest, TwoSidesOfOneLeaderRefuseEachOther) {
  PeerIdentity leader({.id = raft::MemberId(1), .process = 11});
  const PeerIdentity peer({.id = kMarkedPeer, .process = 22});
  leader.Expect(peer.self(), 1);
  for (const PeerSelf* const self : {&leader.own(), &peer.own()}) CommitOnSide('s', 10, self->ancestry.get());
  leader.own().ancestry->NoteHeard(kMarkedPeer);
  CommitOnSide('r', 1000, leader.own().ancestry.get());
  EXPECT_TRUE(leader.Judge(peer.HelloTo(leader.self())).accepted());
  CommitOnSide('l', 11, peer.own().ancestry.get());
  EXPECT_FALSE(leader.Judge(peer.HelloTo(leader.self())).accepted());
}

}  // namespace
}  // namespace keel::server
