#include "server/upkeep/archive/pause.h"

#include <gtest/gtest.h>
#include "server/cluster/peer/ancestry.h"
#include "server/upkeep/archive/known_log.h"

namespace keel::server::archive {
namespace {

// The member has paused from second 100 to second 200, and has gone on with entry 12 of term 3 and revision 5.
class PauseTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kOwn = 1;
  static constexpr uint64_t kFellow = 2;
  static constexpr uint64_t kStranger = 3;
  static constexpr uint64_t kReplacedIndex = 9;  // The term of the cluster's entry has begun at second 190.
  static constexpr uint64_t kMissingIndex = 30;  // A read after the listing has not reached it.

  static ArchiveFile File(uint64_t directory, int second, Position position, std::vector<uint64_t> members,
                          int uptime = 0) {
    const FileHeader header{.origin = {.directory_id = directory, .member_directories = std::move(members)},
                            .last = {position, absl::FromUnixSeconds(second)},
                            .running = absl::Seconds(uptime)};
    return {.name = FileName::Of(header), .checked = Checked::kHeader, .header = header};
  }
  // Returns the lost revision that these files of one cluster show, or zero.
  int64_t Lost(std::vector<ArchiveFile> files) const {
    const Origin own{.directory_id = kOwn, .member_directories = {kOwn, kFellow}};
    const auto lacks = [](const FileHeader& file, absl::Time committed_by) {
      const uint64_t index = file.last.position.index;
      return index == kMissingIndex || (index == kReplacedIndex && committed_by < absl::FromUnixSeconds(190));
    };
    return FindLostWrites({.histories = {{.files = std::move(files)}}, .losses = notes_}, own, ancestry_, pause_, lacks)
        .value_or(LossNote())
        .revision;
  }

  Pause pause_{absl::FromUnixSeconds(100), absl::FromUnixSeconds(200), {12, 3, 5}};
  std::vector<LossNote> notes_;
  joining::Ancestry ancestry_;
};

TEST_F(PauseTest, AnyFileOfTheDirectoryFromThePauseMustPrecedeTheRead) {
  for (const Position& lost : {Position{13, 2, 4}, Position{11, 4, 4}, Position{11, 2, 6}}) {
    EXPECT_EQ(Lost({File(kOwn, 150, lost, {kOwn})}), lost.revision);
    EXPECT_EQ(Lost({File(kOwn, 100, lost, {kOwn}), File(kOwn, 200, lost, {kOwn})}), 0);
  }
  EXPECT_EQ(Lost({File(kOwn, 150, {12, 3, 5}, {kOwn})}), 0);
}

TEST_F(PauseTest, ABranchIsNoLossIfTheClusterHasItsLastWrite) {
  const auto lost = [this](uint64_t index, uint64_t term, uint64_t leader) {
    joining::Ancestry theirs;
    ExtendAncestry(TermOf({raft::Term(term), raft::Index(index)}, leader), &theirs);
    ArchiveFile file = File(kFellow, 150, {20, 4, 9'000'000}, {kFellow});
    file.header.last_write = DescribeLastWrite(index, theirs, file.header.last.position);
    return Lost({file}) != 0;
  };
  ExtendAncestry(TermOf({raft::Term(2), raft::Index(8)}, 77), &ancestry_);
  ExtendAncestry(TermOf({raft::Term(4), raft::Index(20)}, 78), &ancestry_);
  EXPECT_FALSE(lost(8, 2, 77));
  EXPECT_TRUE(lost(9, 2, 77));
  EXPECT_TRUE(lost(8, 2, 78));
  EXPECT_TRUE(lost(8, 2, 0));
  EXPECT_TRUE(lost(19, 4, 78));  // The header names no write of its own term.
}

TEST_F(PauseTest, AJoinerWithALateArchiveCountsAnEarlierClusterUnlessAFellowHasBeenThere) {
  pause_.ends_by_joining = true;
  const ArchiveFile earlier = File(kStranger, 50, {9, 1, 7}, {kStranger});
  EXPECT_EQ(Lost({earlier}), 0);
  pause_.loaded_revision = 1;
  EXPECT_EQ(Lost({earlier}), 7);
  EXPECT_EQ(Lost({earlier, File(kStranger, 150, {10, 1, 8}, {kStranger})}), 0);
  pause_.founding_flag = 1;
  EXPECT_EQ(Lost({earlier}), 0);
}

TEST_F(PauseTest, AnAcceptedLossCoversOnlyItsOwnClusterAndTime) {
  const auto lost_after = [this](uint64_t cluster_id, int since, int archived_by, bool is_accepted) {
    notes_ = {{cluster_id, absl::FromUnixSeconds(since), absl::FromUnixSeconds(archived_by), 4, 0, is_accepted}};
    return Lost({File(kOwn, 150, {13, 2, 4}, {kOwn})});
  };
  EXPECT_EQ(lost_after(0, 140, 160, true), 0);
  EXPECT_EQ(lost_after(0, 140, 160, false), 4);
  EXPECT_EQ(lost_after(1, 140, 160, true), 4);
  EXPECT_EQ(lost_after(0, 151, 160, true), 4);
  EXPECT_EQ(lost_after(0, 140, 149, true), 4);
}

TEST_F(PauseTest, TheConsentHoldsForWhatTheOtherSideWritesAfterThePause) {
  const auto lost = [this] { return Lost({File(kStranger, 150, {1, 1, 1}, {}), File(kStranger, 300, {3, 1, 9}, {})}); };
  notes_ = {{0, absl::FromUnixSeconds(100), absl::FromUnixSeconds(250), 2, 0, true}};
  EXPECT_EQ(lost(), 0);
  notes_ = {{0, absl::FromUnixSeconds(50), absl::FromUnixSeconds(90), 2, 0, true}};
  EXPECT_EQ(lost(), 9);
}

TEST_F(PauseTest, AFellowsFileCountsAfterARecoveryOrIfTheLogLacksItWhateverItsTime) {
  EXPECT_EQ(Lost({File(kFellow, 150, {kMissingIndex, 3, 9}, {kOwn, kFellow})}), 9);
  EXPECT_EQ(Lost({File(kFellow, 110, {kReplacedIndex, 3, 9}, {kOwn, kFellow})}), 0);
  EXPECT_EQ(Lost({File(kFellow, 150, {20, 3, 9}, {kOwn, kFellow})}), 0);
  EXPECT_EQ(Lost({File(kFellow, 300, {20, 3, 9'000'000}, {kFellow})}), 9'000'000);
  EXPECT_EQ(Lost({File(kFellow, 50, {20, 3, 9'000'000}, {kFellow})}), 0);
}

TEST_F(PauseTest, AMemberThatOnlyACopyHasAddedCounts) {
  EXPECT_EQ(Lost({File(kStranger, 120, {kMissingIndex, 3, 9}, {kOwn, kStranger})}), 9);
  EXPECT_EQ(Lost({File(kStranger, 120, {10, 2, 4}, {kOwn, kStranger})}), 0);
}

TEST_F(PauseTest, AnEntryBeforeTheReadCountsIfTheLogHasAnotherOne) {
  EXPECT_EQ(Lost({File(kOwn, 150, {kReplacedIndex, 3, 5}, {kOwn})}), 5);
  pause_.held_index = kReplacedIndex;  // Then the leader's clock is ahead.
  EXPECT_EQ(Lost({File(kOwn, 150, {kReplacedIndex, 3, 5}, {kOwn})}), 0);
}

TEST_F(PauseTest, AJoinerAllowsForTheClockOfAFormerMemberAndChecksNoOtherCluster) {
  pause_.ends_by_joining = true;
  EXPECT_EQ(Lost({File(kStranger, 150, {kReplacedIndex, 3, 5}, {kStranger})}), 0);
  EXPECT_EQ(Lost({File(kStranger, 250, {kMissingIndex, 3, 5}, {kStranger})}), 5);
  ArchiveFile former = File(kStranger, 120, {kReplacedIndex, 3, 5}, {kStranger});
  EXPECT_EQ(Lost({former}), 5);
  former.name.cluster_id = 1;
  EXPECT_EQ(Lost({former}), 0);
}

TEST_F(PauseTest, AnotherClusterCountsIfItHasBegunInThePauseAndHasData) {
  const auto cluster = [this](int first, int uptime, int64_t revision) {
    return Lost({File(kStranger, first, {1, 1, 1}, {}, uptime), File(kStranger, 300, {3, 1, revision}, {})});
  };
  EXPECT_EQ(cluster(150, 0, 2), 2);
  EXPECT_EQ(cluster(150, 0, 1), 0);
  EXPECT_EQ(cluster(50, 0, 2), 0);
  EXPECT_EQ(cluster(250, 0, 2), 0);
  // The retention has removed the first files of these two.
  EXPECT_EQ(cluster(150, 100, 2), 0);
  EXPECT_EQ(cluster(250, 100, 2), 2);
}

}  // namespace
}  // namespace keel::server::archive
