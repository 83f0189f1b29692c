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

// The real disk as the archiver sees it. Nothing is synced: no test here loses power.
class ArchiveDisk final : public storage::Disk {
 public:
  // After so many more changes nothing has an effect any more, as for a process that was killed. A write is cut short.
  int changes_left = std::numeric_limits<int>::max();
  bool is_dead() const { return changes_left < 0; }
  std::string other_file_system;  // Files cannot be moved into this directory.
  std::string full_dir;           // Writes below it find no room.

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
  // Founds a cluster of the members 1 to 3 in `dir`, unless there is one.
  Replica(const std::string& dir, int64_t quota_bytes);

  std::unique_ptr<storage::StateStore> store;
  std::unique_ptr<Proposer> proposer;
  std::unique_ptr<WatchHub> watch;
  std::unique_ptr<LeaseKeeper> leases;
  std::unique_ptr<Applier> applier;
};

// What the cluster has committed, and the state after each entry.
class World {
 public:
  static constexpr uint64_t kClusterId = 0xc1;

  World();

  // Returns the index of the entry.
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
  std::vector<raft::Entry> entries;  // From index 2 on.
  std::map<uint64_t, State> states;
  uint64_t term = 2;

 private:
  uint64_t Add(raft::EntryType type, std::string payload);

  Replica reference_;
};

class TestMember {
 public:
  // Not started yet. Its archive is the world's directory "archive".
  TestMember(World* world, uint64_t id, uint64_t directory_id);

  // Applies what its log holds beyond its state, as a member does, and announces itself.
  void Start();
  void Stop();
  // The state goes back to what it was at the start; the log stays.
  void Kill();

  // Applies what the world has committed, so many entries at a time.
  void CatchUp(size_t group = 1000);
  void InstallSnapshotOf(TestMember* other);
  // Makes the state durable, and truncates the log as far as the state machine allows.
  void TruncateLog();
  void Poll() { archiver->Poll(); }
  // Lets so much time pass, and polls ten times a second.
  void Run(absl::Duration duration);

  ArchiverOptions options;
  ArchiveDisk disk;
  int64_t quota_bytes = 0;
  bool is_connected = true;    // Read points succeed, if the member has caught up.
  absl::Duration clock_error;  // Of its wall clock.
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

  // Commits, and has n1 apply it. Returns the index.
  uint64_t Write(const command::Command& command);
  uint64_t Write(const std::string& key, const std::string& value = "v") { return Write(PutOf(key, value)); }
  // Starts n1 and waits for its first base.
  void StartWithBase();
  // Lets time pass for all of `members`, which apply what is committed.
  void RunAll(const std::vector<TestMember*>& members, absl::Duration duration);

  absl::StatusOr<RestoredFromArchive> Restore(const RestoreTarget& target, const Selection& selection = {});
  // The restored data directory holds the state after this entry.
  void ExpectRestores(const RestoreTarget& target, uint64_t index, const Selection& selection = {});
  // The error, after a check that the restore has left nothing behind.
  std::string Refusal(const RestoreTarget& target, const Selection& selection = {});

  History OnlyHistory() const;
  // Paths, in the order of their names.
  std::vector<std::string> Files(const std::string& suffix) const;
  static void FlipByte(const std::string& path, int64_t offset);  // Negative: from the end.

  World world_;
  TestMember n1_{&world_, 1, 0xd1};
  const std::string archive_ = world_.dir / "archive";
  const std::string restored_ = world_.dir / "restored";
};

}  // namespace keel::server::archive
