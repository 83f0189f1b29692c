#pragma once

// Members that archive, with a real log, state and applier, but without Raft and threads: the test commits entries,
// says when each member applies them, and sets the clocks.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <limits>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "proto/command.pb.h"
#include "server/member/restore/archive_restore.h"
#include "server/store/apply/applier.h"
#include "server/upkeep/archive/archiver.h"
#include "server/upkeep/archive/catalog.h"
#include "tests/support/temp_dir.h"

namespace keel::server::archive {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

#define ASSERT_OK(expression) ASSERT_EQ(StatusOf(expression), absl::OkStatus())
inline absl::Status StatusOf(const absl::Status& status) { return status; }
template <typename T>
absl::Status StatusOf(const absl::StatusOr<T>& result) {
  return result.status();
}
template <typename T>
std::string ErrorOf(const T& result) {
  return StatusOf(result).ToString();
}

command::Command PutOf(const std::string& key, const std::string& value, int64_t lease = 0);
command::Command DeleteOf(const std::string& key, const std::string& range_end = "");

// Wraps the real disk to inject faults for the archiver. It skips syncs, because no test here loses power.
class ArchiveDisk final : public storage::Disk {
 public:
  // The number of modifying operations that the disk still performs before it acts as if the process was killed. The
  // last write is torn.
  int changes_left = std::numeric_limits<int>::max();
  bool is_dead() const { return changes_left < 0; }
  std::string other_file_system;  // Renames into this directory fail, as they do across file systems.
  std::string full_dir;           // Writes below this directory fail with a disk-full error.

  absl::Status CreateDir(const std::string& path) override;
  absl::StatusOr<std::vector<std::string>> List(const std::string& dir) const override { return Real().List(dir); }
  absl::StatusOr<std::unique_ptr<storage::DiskFile>> Create(const std::string& path) override;
  absl::StatusOr<std::unique_ptr<storage::DiskFile>> Open(const std::string& path) override {
    return Real().Open(path);
  }
  absl::Status Rename(const std::string& from, const std::string& to) override;
  absl::Status Remove(const std::string& path) override;
  absl::Status SyncDir(const std::string&) override { return is_dead() ? Killed() : absl::OkStatus(); }

 private:
  class File;
  static absl::Status Killed() { return absl::AbortedError("killed"); }
  absl::Status Change() { return is_dead() || --changes_left < 0 ? Killed() : absl::OkStatus(); }
};

// A state and its applier.
struct Replica {
  // Opens the state in `dir`. If there is none, it first bootstraps a cluster of members 1 to 3.
  Replica(const std::string& dir, int64_t quota_bytes);

  std::unique_ptr<storage::StateStore> store;
  std::unique_ptr<Proposer> proposer;
  std::unique_ptr<WatchHub> watch;
  std::unique_ptr<LeaseKeeper> leases;
  std::unique_ptr<Applier> applier;
};

// The cluster's committed entries, and the state after each.
class World {
 public:
  static constexpr uint64_t kClusterId = 0xc1;

  World();

  // Appends `command` as a committed entry, and returns its index.
  uint64_t Commit(const command::Command& command);
  void NewTerm();
  void RemoveThirdMember();

  uint64_t last_index() const { return entries.size() + 1; }
  int64_t revision() const { return states.at(last_index()).position.revision; }
  absl::Time time_of_day() const { return absl::FromUnixSeconds(1'800'000'000) + (clock.Now() - absl::UnixEpoch()); }

  struct State {
    Position position;
    std::string contents;  // Keys, leases and users, as text.
  };

  TempDir dir;
  ManualClock clock;
  std::vector<raft::Entry> entries;  // The committed entries, starting at index 2.
  std::map<uint64_t, State> states;
  uint64_t term = 2;

 private:
  uint64_t Add(raft::EntryType type, std::string payload);

  Replica reference_;
};

class TestMember {
 public:
  // Creates a member without starting it. It archives to the subdirectory "archive" of `world->dir`.
  TestMember(World* world, uint64_t id, uint64_t directory_id);

  // Starts the member. It replays its unapplied log entries, and commits an entry with its member attributes.
  void Start();
  void Stop();
  // Simulates a crash: the state reverts to what it was at Start(), and the log is kept.
  void Kill();

  // Applies all committed entries, in batches of `group` entries.
  void CatchUp(size_t group = 1000);
  void InstallSnapshotOf(TestMember* other);
  // Makes the state durable, and truncates the log as far as the state machine allows.
  void TruncateLog();
  void Poll() { archiver->Poll(); }
  // Advances the clock by `duration`, and polls ten times a second.
  void Run(absl::Duration duration);

  ArchiverOptions options;
  ArchiveDisk disk;
  int64_t quota_bytes = 0;
  bool is_connected = true;    // If false, ReadIndex never succeeds, as in a partition.
  absl::Duration clock_error;  // The offset of the member's wall clock from the true time.
  std::unique_ptr<Replica> replica;
  std::unique_ptr<storage::RaftLog> log;
  std::unique_ptr<Archiver> archiver;

 private:
  bool has_caught_up() const { return is_connected && replica->store->applied().index == world_.last_index(); }

  World& world_;
  const uint64_t id_;
  uint64_t starts_ = 0;
};

class ArchiveTest : public ::testing::Test {
 protected:
  using RestoreTarget = decltype(ArchiveRestoreOptions::target);

  // Commits `command`, applies it on n1, and returns its index.
  uint64_t Write(const command::Command& command);
  uint64_t Write(const std::string& key, const std::string& value = "v") { return Write(PutOf(key, value)); }
  // Starts n1 and waits until it has archived its first base snapshot.
  void StartWithBase();
  // Advances the clock by `duration`, while all `members` apply the committed entries.
  void RunAll(const std::vector<TestMember*>& members, absl::Duration duration);

  absl::StatusOr<RestoredFromArchive> Restore(const RestoreTarget& target, const Selection& selection = {});
  // Expects that the restored data directory holds the state after entry `index`.
  void ExpectRestores(const RestoreTarget& target, uint64_t index, const Selection& selection = {});
  // Returns the error of a restore, and checks that it has left nothing behind.
  std::string Refusal(const RestoreTarget& target, const Selection& selection = {});

  History OnlyHistory() const;
  // Returns the paths of the files with this suffix, sorted by name.
  std::vector<std::string> Files(const std::string& suffix) const;
  static void FlipByte(const std::string& path, int64_t offset);  // A negative offset counts from the end.

  World world_;
  TestMember n1_{&world_, 1, 0xd1};
  const std::string archive_ = world_.dir / "archive";
  const std::string restored_ = world_.dir / "restored";
  std::vector<std::string> identity_files_;
};

}  // namespace keel::server::archive
