#include "server/upkeep/archive/succession.h"

#include <map>
#include <set>
#include <vector>
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "proto/joining.pb.h"
#include "server/cluster/peer/ancestry.h"
#include "server/upkeep/archive/files.h"
#include "server/upkeep/archive/known_log.h"

namespace keel::server::archive {
namespace {

// The clusters are numbered from 1, and follow each other by a minute.
class SuccessionTest : public ::testing::Test {
 protected:
  using Numbers = std::vector<uint64_t>;

  struct State {
    uint64_t cluster = 0;
    Position position;
    uint64_t leader = 0;  // That of the last file. It is zero for a backup.
  };

  // Adds a cluster that begins at `from`, and returns where it ends after this many writes.
  State Serve(Position from, int writes) {
    const uint64_t id = catalog_.histories.size() + 1;
    catalog_.histories.push_back({.id = id, .cluster_id = 9});
    last_writes_[id] = layouts_[id].has_loaded() ? layouts_[id].loaded().index() : from.index;
    AddPiece(id, from, from);
    return Resume(id, writes);
  }
  State Found(int writes) { return Serve({.index = 1, .term = 1, .revision = 1}, writes); }

  State RestoreWithLeases(const State& loaded, int writes) {
    Load(loaded);
    return Serve(loaded.position, writes);
  }

  // The first base of an odd cluster is from before its skip of revisions, and that of an even one from behind it.
  State Restore(const State& loaded, int writes) {
    const uint64_t id = Load(loaded);
    const Position skipped{loaded.position.index + 2, loaded.position.term + 1,
                           static_cast<int64_t>(id) * 1'000'000'000};
    Serve(id % 2 == 1 ? loaded.position : skipped, 0);
    AddPiece(id, EndOfCluster(id), skipped);
    return Resume(id, writes);
  }

  State Resume(uint64_t id, int writes, absl::Duration later = absl::Minutes(1)) {
    const Position from = EndOfCluster(id);
    now_ += later;
    if (writes > 0) last_writes_[id] = from.index + writes + 1;
    AddPiece(id, from, {from.index + writes + 1, from.term, from.revision + writes});
    now_ += absl::Minutes(1);
    return {.cluster = id, .position = EndOfCluster(id), .leader = id};
  }

  State AddUser(uint64_t id) {
    with_users_.insert(id);
    last_writes_[id] = EndOfCluster(id).index + 1;
    return Resume(id, 0);
  }

  void ExpireLease(uint64_t id) {
    const Position from = EndOfCluster(id);
    AddPiece(id, from, {from.index + 1, from.term, from.revision + 1});
  }

  // Returns the clusters that the refusal offers in the place of the last one.
  Numbers Offered() const {
    const absl::Status status = CheckPassesOverNone(LastInUse(catalog_), catalog_);
    Numbers ids;
    for (const History& history : catalog_.histories) {
      if (std::string(status.message()).contains("--history=" + IdText(history.id))) ids.push_back(history.id);
    }
    EXPECT_EQ(status.ok(), ids.empty()) << status;
    return ids;
  }

  Catalog catalog_;

 private:
  Position EndOfCluster(uint64_t id) const { return catalog_.histories[id - 1].files.back().header.last.position; }

  // Returns the number of the next cluster, which has loaded this state.
  uint64_t Load(const State& state) {
    const uint64_t id = catalog_.histories.size() + 1;
    joining::LoadedState& loaded = *layouts_[id].mutable_loaded();
    loaded.add_directory_ids(state.cluster);
    loaded.set_index(state.position.index);
    loaded.set_revision(state.position.revision);
    if (state.leader != 0)
      *loaded.mutable_archived_term() = TermOf({raft::Term(state.position.term), raft::Index(1)}, state.leader);
    return id;
  }

  void AddPiece(uint64_t id, Position from, Position to) {
    std::vector<ArchiveFile>& files = catalog_.histories[id - 1].files;
    joining::Ancestry write;
    *write.add_terms() = TermOf({raft::Term(1), raft::Index(last_writes_[id])}, id);
    const FileHeader header{.origin = {.cluster_id = 9, .directory_id = id, .member_directories = {id}},
                            .sequence = files.size(),
                            .first = files.empty() ? Moment{from, now_} : files.back().header.last,
                            .last = {to, now_ += absl::Seconds(1)},
                            .leader_process = id,
                            .past = PastOf({}, layouts_[id], with_users_.contains(id)).SerializeAsString(),
                            .last_write = write.SerializeAsString()};
    files.push_back({.name = FileName::Of(header), .checked = Checked::kHeader, .header = header});
  }

  std::map<uint64_t, joining::Layout> layouts_;
  std::map<uint64_t, uint64_t> last_writes_;
  std::set<uint64_t> with_users_;
  absl::Time now_ = absl::FromUnixSeconds(1'700'000'000);
};

TEST_F(SuccessionTest, WholeRestoresFollowEachOtherWithOrWithoutWritesAndSkips) {
  State end = Found(5);
  for (const int writes : {3, 0, 0, 2, 1, 0}) {
    end = Restore(end, writes);
    EXPECT_EQ(Offered(), Numbers());
  }
  for (const int writes : {0, 3, 0, 0, 1}) {
    end = RestoreWithLeases(end, writes);
    EXPECT_EQ(Offered(), Numbers());
  }
}

TEST_F(SuccessionTest, RehearsalsAndTheirRestoresDoNotReplaceTheClusterOrPassForIt) {
  const State backup = Found(2);
  const State end = Resume(1, 1);
  Restore(backup, 0);
  const State rehearsal = Restore(backup, 0);
  EXPECT_EQ(Offered(), Numbers{1});
  Restore(rehearsal, 0);
  EXPECT_EQ(Offered(), Numbers{1});
  Found(0);
  EXPECT_EQ(Offered(), Numbers{1});
  Restore(end, 1);
  EXPECT_EQ(Offered(), Numbers());
}

TEST_F(SuccessionTest, ARestoreThatHasChangedOnlyUsersIsNoRehearsal) {
  const State backup = Found(2);
  Restore(backup, 0);
  const State end = AddUser(2);
  Restore(backup, 0);
  EXPECT_EQ(Offered(), Numbers{2});
  Restore(end, 0);
  EXPECT_EQ(Offered(), Numbers());
}

TEST_F(SuccessionTest, TheRestoreOfAnEmptyStartDoesNotReplaceTheCluster) {
  for (const int writes : {1, 2, 3}) {
    catalog_ = {};
    Found(2);
    Restore(Found(writes), 0);
    EXPECT_THAT(Offered(), ::testing::Contains(1U)) << writes;
  }
}

TEST_F(SuccessionTest, TheStateOfAnUnrelatedClusterIsNoDescendant) {
  Restore({.cluster = 77, .position = Found(2).position, .leader = 1}, 0);
  EXPECT_EQ(Offered(), Numbers{1});
}

TEST_F(SuccessionTest, TheBackupOfAnUnrelatedClusterIsNoSpareCopy) {
  const State end = Found(2);
  Restore({.cluster = 77, .position = end.position}, 0);
  Restore(end, 1);
  EXPECT_EQ(Offered(), Numbers{2});
}

TEST_F(SuccessionTest, AClusterThatHasChangedItsArchiveIsNoDescendant) {
  Found(2);
  Serve({.index = 90, .term = 1, .revision = 50}, 1);
  EXPECT_EQ(Offered(), Numbers{1});
}

TEST_F(SuccessionTest, TheBackupOrTheArchiveOfACopyIsNoDescendant) {
  const State end = Found(2);
  for (const uint64_t leader : {0, 77}) {
    Restore({.cluster = 1, .position = end.position, .leader = leader}, 0);
    EXPECT_EQ(Offered(), Numbers{1}) << leader;
  }
}

TEST_F(SuccessionTest, ALogMayContinueTheArchiveButNotBeyondASkip) {
  Found(2);
  Restore({.cluster = 1, .position = {.index = 90, .term = 1, .revision = 50}, .leader = 1}, 0);
  EXPECT_EQ(Offered(), Numbers());
  Restore({.cluster = 1, .position = {.index = 90, .term = 1, .revision = 500'000'000}, .leader = 1}, 0);
  EXPECT_EQ(Offered(), (Numbers{1, 2}));
}

TEST_F(SuccessionTest, AClusterWithUsersCountsWithoutKeys) {
  Found(0);
  const State end = AddUser(1);
  Found(0);
  const State empty_start = AddUser(2);
  EXPECT_EQ(Offered(), Numbers{1});
  Restore(end, 0);
  EXPECT_EQ(Offered(), Numbers{empty_start.cluster});
}

TEST_F(SuccessionTest, ALeaseThatExpiresIsNoUseOfARehearsal) {
  const State end = Found(2);
  Restore(end, 0);
  ExpireLease(2);
  Resume(1, 1);
  EXPECT_EQ(Offered(), Numbers());
}

TEST_F(SuccessionTest, TheAdviceCallsNoClusterUnwrittenThatHasInheritedWrites) {
  const auto advice = [this] { return CheckPassesOverNone(LastInUse(catalog_), catalog_).ToString(); };
  const State backup = Found(2);
  Resume(1, 1);
  Restore(backup, 0);
  EXPECT_THAT(advice(), ::testing::HasSubstr("has taken no write"));
  Restore(Resume(2, 1), 0);
  EXPECT_THAT(advice(), ::testing::HasSubstr("may have writes that the others lack"));
}

TEST_F(SuccessionTest, AnOldDirectoryReplacesItsRestoreOnlyAfterADay) {
  Restore(Found(2), 1);
  Resume(1, 1, absl::Hours(23));
  EXPECT_EQ(Offered(), Numbers{2});
  Resume(1, 0, absl::Hours(1));
  EXPECT_EQ(Offered(), Numbers());
}

TEST_F(SuccessionTest, AnEmptyClusterReplacesNoneEvenAfterADay) {
  Found(2);
  Found(0);
  Resume(2, 0, absl::Hours(48));
  EXPECT_EQ(Offered(), Numbers{1});
}

TEST_F(SuccessionTest, AQuietClusterWhoseFilesHaveExpiredIsNoRehearsal) {
  Found(50);
  Serve({.index = 20, .term = 1, .revision = 10}, 0);
  Found(1);
  EXPECT_THAT(Offered(), ::testing::Contains(2U));
}

TEST_F(SuccessionTest, AnUnreadableEndMayHoldWrites) {
  const State backup = Found(2);
  Resume(1, 1);
  catalog_.histories[0].files.back().problem = absl::DataLossError("cut");
  Restore(backup, 0);
  EXPECT_EQ(Offered(), Numbers{1});
}

}  // namespace
}  // namespace keel::server::archive
