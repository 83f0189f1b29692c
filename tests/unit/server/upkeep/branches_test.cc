#include "server/upkeep/archive/branches.h"

#include <gtest/gtest.h>
#include <algorithm>
#include <map>
#include "server/cluster/peer/ancestry.h"
#include "server/upkeep/archive/contest.h"

namespace keel::server::archive {
namespace {

// Two members share ten entries in term 2. Then the survivor is recovered, and the other side is lost or goes on.
class BranchesTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kSurvivor = 1;
  static constexpr uint64_t kOther = 2;
  static constexpr uint64_t kJoiner = 3;
  static constexpr int64_t kSkipped = 6'000'000'000'000;
  static constexpr int kDay = 86'400;

  static Position Old(uint64_t index, uint64_t term = 2) { return {index, term, static_cast<int64_t>(index)}; }
  static Position Recovered(uint64_t index) { return {index, 3, kSkipped + static_cast<int64_t>(index)}; }

  void Share(int others_clock_is_ahead_by = 0) {
    ahead_by_[kOther] = others_clock_is_ahead_by;
    for (const uint64_t directory : {kSurvivor, kOther}) {
      Add(directory, 0, Old(1));
      Add(directory, 10, Old(10));
    }
  }

  // Adds the directory's next piece, which ends at this second of the true time.
  void Add(uint64_t directory, int second, Position position, absl::Duration unconfirmed = absl::ZeroDuration()) {
    const Moment last{position, absl::FromUnixSeconds(1'800'000'000 + second + ahead_by_[directory]), unconfirmed};
    const FileHeader header{.origin = {.cluster_id = 9, .directory_id = directory},
                            .sequence = history_.files.size(),
                            .first = std::exchange(ends_.try_emplace(directory, last).first->second, last),
                            .last = last};
    history_.files.push_back({.name = FileName::Of(header), .checked = Checked::kHeader, .header = header});
  }

  // Makes the last file say that its writer's term 2 has ended at this entry, and that its present term has followed.
  void NameAncestry(uint64_t last_old_index) {
    FileHeader& header = history_.files.back().header;
    joining::Past past;
    for (const Position& entry : {Old(1), Old(last_old_index), Old(last_old_index + 1, header.last.position.term)})
      ExtendAncestry(TermOf({raft::Term(entry.term), raft::Index(entry.index)}, 0), past.mutable_ancestry());
    header.past = past.SerializeAsString();
  }

  // The next files do not go on from the present ones, because the retention has removed those in between.
  void BreakChains() { ends_.clear(); }
  History TakeFiles() { return std::exchange(history_, {}); }
  std::vector<History> Separated(absl::Time now = absl::InfiniteFuture()) const {
    Catalog catalog{.histories = {history_}};
    std::ranges::stable_sort(catalog.histories[0].files, {}, [](const auto& file) { return file.name.last_index; });
    SeparateBranches(&catalog, now);
    for (History& history : catalog.histories) DropFilesAtForks(&history);
    return catalog.histories;
  }
  // Returns the history that a restore follows.
  History Kept() const { return Separated().back(); }
  void ExpectKept(Position end) const {
    const History kept = Kept();
    EXPECT_EQ(kept.files.back().header.last.position, end);
    EXPECT_FALSE(kept.is_contested());
  }
  void ExpectTwoContestedSides() const {
    const std::vector<History> sides = Separated();
    ASSERT_EQ(sides.size(), 2U);
    EXPECT_TRUE(sides[1].is_contested());
    for (const History& side : sides) {
      for (const ArchiveFile& file : side.files)
        EXPECT_TRUE(file.name.last_index <= 10 || file.name.directory_id == side.files.back().name.directory_id);
    }
  }

 private:
  History history_;
  std::map<uint64_t, Moment> ends_;
  std::map<uint64_t, int> ahead_by_;
};

TEST_F(BranchesTest, AMemberThatOnlyTheAbandonedSideHadLeavesNoFileBehind) {
  Add(kSurvivor, 0, Old(1));
  Add(kSurvivor, 10, Old(10));
  Add(kJoiner, 20, {12, 3, 10});
  Add(kJoiner, 30, {16, 3, 14});
  Add(kJoiner, 40, {16, 3, 14});
  Add(kSurvivor, 100, {12, 3, 11});
  ExpectKept({12, 3, 11});
}

class BranchesWithWrongClockTest : public BranchesTest, public ::testing::WithParamInterface<int> {};

TEST_P(BranchesWithWrongClockTest, ARecoveryThatHasLostNothingIsNeverOverruled) {
  Share(GetParam());
  for (int second = 100; second <= 200; second += 10) Add(kSurvivor, second, Recovered(second));
  if (GetParam() > 200) return ExpectTwoContestedSides();
  ExpectKept(Recovered(200));
  EXPECT_EQ(Kept().abandoned_id(), 0U);
}

TEST_P(BranchesWithWrongClockTest, ALostMemberNeverWinsUnasked) {
  Share(GetParam());
  for (int second = 20; second <= 90; second += 10) Add(kOther, second, Old(3UL * second));
  for (int second = 100; second <= 200; second += 10) Add(kSurvivor, second, Recovered(second));
  if (GetParam() <= 0) return ExpectKept(Recovered(200));
  ExpectTwoContestedSides();
}

INSTANTIATE_TEST_SUITE_P(Seconds, BranchesWithWrongClockTest, ::testing::Values(-3600, 0, 60, 150, 3600, 30 * 86'400));

TEST_F(BranchesTest, ASideThatServesAfterARecoveryWasGivenUpIsKept) {
  Share();
  Add(kSurvivor, 100, Recovered(50));
  Add(kSurvivor, 110, Recovered(90));
  Add(kOther, 200, Old(14, 3));
  ExpectKept(Old(14, 3));
}

TEST_F(BranchesTest, AMemberThatReturnsWithoutAQuorumOverrulesNoRecovery) {
  Share();
  Add(kOther, 20, Old(60));
  Add(kSurvivor, 100, Recovered(50));
  Add(kSurvivor, 110, Recovered(55));
  Add(kOther, 200, Old(60), kNeverConfirmed);
  ExpectKept(Recovered(55));
  ASSERT_EQ(Separated().size(), 2U);
  EXPECT_EQ(Separated()[0].files.back().header.last.position, Old(60));
}

TEST_F(BranchesTest, SidesThatServeAtOnceAreContestedUntilOneHasGoneOnAlone) {
  Share();
  for (int step = 0; step < 5; ++step) {
    Add(kOther, 100 + 10 * step, Old(20 + step, 3));
    Add(kSurvivor, 105 + 10 * step, Recovered(50 + step));
  }
  ExpectTwoContestedSides();
  Add(kOther, 150, Old(30, 3));
  ExpectTwoContestedSides();
  Add(kOther, 150 + kDay, Old(31, 3));
  ExpectKept(Old(31, 3));
}

TEST_F(BranchesTest, ASideThatReturnsAfterTheForkHasExpiredIsNotThePastOfTheRecoveredOne) {
  Add(kSurvivor, 100, Recovered(500));
  for (int step = 0; step < 5; ++step) {
    Add(kOther, 200 + 10 * step, Old(20 + step, 3));
    if (step > 0) ExpectTwoContestedSides();
    Add(kSurvivor, 205 + 10 * step, Recovered(501 + step));
    ExpectTwoContestedSides();
    EXPECT_EQ(Kept().files.front().name.directory_id, kSurvivor);
  }
}

TEST_F(BranchesTest, ARecoveryThatEndsInTheFutureOutranksNoSide) {
  Share();
  Add(kSurvivor, 3700, Recovered(50));
  Add(kOther, 200, Old(14, 3));
  EXPECT_FALSE(Separated().back().is_contested());
  EXPECT_TRUE(Separated(absl::FromUnixSeconds(1'800'000'300)).back().is_contested());
}

TEST_F(BranchesTest, ASideThatServesBetweenTwoFilesOfTheRecoveredOneContestsIt) {
  Share();
  Add(kSurvivor, 100, Recovered(15));
  Add(kOther, 110, Old(30, 3));
  Add(kSurvivor, 120, Recovered(15));
  ExpectTwoContestedSides();
}

TEST_F(BranchesTest, OrdinaryRecoveriesAreNotContested) {
  Share();
  Add(kOther, 20, Old(60));
  Add(kSurvivor, 21, Old(12), kUpToDate);
  Add(kOther, 22, Old(70));
  Add(kSurvivor, 100, Recovered(20));
  ExpectKept(Recovered(20));
  Add(kJoiner, 110, Recovered(20));
  Add(kJoiner, 120, Recovered(90));
  const Position again{30, 4, 2 * kSkipped};
  Add(kSurvivor, 200, again);
  ExpectKept(again);
  EXPECT_EQ(Separated().size(), 3U);
}

TEST_F(BranchesTest, OneWriteThatIsLeftBehindStaysListedAfterTheNextRecovery) {
  Share();
  Add(kOther, 20, Old(11));
  Add(kSurvivor, 100, Recovered(15));
  EXPECT_EQ(Separated().size(), 2U);
  Add(kSurvivor, 200, {20, 4, 2 * kSkipped});
  EXPECT_EQ(Separated().size(), 2U);
}

TEST_F(BranchesTest, AnIdleSideThatOutlastsARecoveryContestsIt) {
  Share();
  Add(kSurvivor, 100, Recovered(20));
  Add(kOther, 110, Old(10));
  ExpectTwoContestedSides();
}

TEST_F(BranchesTest, SidesWithoutASharedFileAreSeparated) {
  Add(kSurvivor, 100, Recovered(60));
  Add(kSurvivor, 110, Recovered(70));
  Add(kOther, 200, Old(15, 3));
  Add(kOther, 210, Old(20, 3));
  ExpectTwoContestedSides();
}

TEST_F(BranchesTest, CopiesFromBeforeTheRetainedFilesAreAnotherSideEvenInTheSameTerm) {
  for (const auto& [second, index] : {std::pair(100, 50U), std::pair(200, 12U)}) {
    BreakChains();
    for (const uint64_t directory : {kSurvivor, kOther}) {
      Add(directory, second, Old(index, 3));
      Add(directory, second + 10, Old(index + 2, 3));
    }
  }
  ASSERT_EQ(Separated().size(), 2U);
  EXPECT_EQ(Kept().files.back().header.last.position, Old(14, 3));
}

TEST_F(BranchesTest, AnAncestryTellsGivenUpWritesFromThoseBeforeAGap) {
  for (const uint64_t last_kept : {10U, 20U}) {
    for (const Position& resumed : {Old(50, 3), Recovered(50)}) {
      Share();
      Add(kOther, 20, Old(20));
      Add(kJoiner, 100, resumed);
      NameAncestry(last_kept);
      EXPECT_EQ(Separated().size(), last_kept == 10 ? 2U : 1U);
      EXPECT_EQ((Kept().files.end() - 2)->header.last.position, Old(last_kept));
      ExpectKept(resumed);
      TakeFiles();
      BreakChains();
    }
  }
}

TEST_F(BranchesTest, ALossBeginsWithItsFirstFileEvenIfOnlyLaterOnesAreContradicted) {
  Share();
  Add(kOther, 20, Old(11));
  Add(kOther, 30, Old(40));
  Add(kJoiner, 100, Old(20, 3));
  NameAncestry(10);
  Add(kJoiner, 110, Old(50, 3));
  const std::vector<Branch> branches = Kept().branches;
  ASSERT_EQ(branches.size(), 1U);
  const LossNote loss = branches[0].loss.value_or(LossNote());
  EXPECT_EQ(loss.revision, 40);
  EXPECT_EQ(absl::ToUnixSeconds(loss.since), 1'800'000'019);
}

// The last file is that of a member which has been cut off, and the clocks differ by a little.
TEST_F(BranchesTest, ABusyClusterHasOneBranch) {
  Share(/*others_clock_is_ahead_by=*/3);
  for (int step = 1; step <= 1000; ++step) {
    Add(kSurvivor, 10 + 10 * step, Old(200'000UL * step));
    if (step <= 500) Add(kOther, 9 + 10 * step, Old(200'000UL * step - 20'000));
  }
  Add(kOther, 20'000, Old(200'000UL * 500 - 20'000), absl::Seconds(15'000));
  EXPECT_EQ(Kept().abandoned_id(), 0U);
}

}  // namespace
}  // namespace keel::server::archive
