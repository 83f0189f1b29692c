#pragma once

// A starting member's view of its data directory. It reports what is there, and changes it as it is told. All decisions
// are those of server/cluster/healing/decision.h.

#include <memory>
#include <optional>
#include <string>
#include "absl/status/statusor.h"
#include "server/cluster/healing/decision.h"
#include "server/cluster/healing/log_salvage.h"
#include "server/cluster/healing/state_copy.h"
#include "server/member/bootstrap.h"
#include "server/member/start/volume_note.h"
#include "storage/log/diagnosis.h"

namespace keel::server {

// Not thread-safe. After an error, call Close() before the next Look().
class FoundData {
 public:
  // The pointers must outlive it; `observer` may be null. `donor` is offered the state while that is open and sound.
  FoundData(const Config* config, storage::Keyring keys, storage::RaftLogObserver* observer, StateDonor* donor);
  ~FoundData() { donor_.Withdraw(); }
  FoundData(const FoundData&) = delete;
  FoundData& operator=(const FoundData&) = delete;

  // Examines the directory. It creates no log and no state, and sets neither aside. Damage is no error.
  absl::Status Look();
  void Close();

  // These describe what the last Look() has found. The situation lacks the record, the flags and the time.
  const Situation& situation() const { return found_; }
  const Bootstrapped& member() const { return *member_; }
  raftpb::PeerHello Hello(const joining::Standing& own) const;
  JoinFile& join_file() const { return *join_file_; }
  const LogSalvage& salvage() const { return salvage_; }

  // The next Look() uses these entries of the member `lender` to read on behind the damage in the log.
  void AddBorrowed(uint64_t lender, const storage::LogRun& run) { borrowed_[{run.before, lender}] = run; }

  // The next Look() takes a log or a state on another volume for an older or a missing one.
  void PassOverExchange() { replaces_parts_ = true; }

  // Each further Look() finds the Standing.written_index of a sound log. That costs a read of its end.
  void SeekLastWrite() { seeks_last_write_ = true; }

  absl::Status ReplaceState(const std::string& checkpoint);
  absl::Status Leave();
  absl::Status TakeSeat();  // REQUIRES: the directory is a drill's copy, and has a state.
  // These hand the directory over to the member: an empty one, or one with data.
  absl::StatusOr<Bootstrapped> Create(std::optional<Joined> joined);
  absl::StatusOr<Bootstrapped> Open(const Decision& decision);

 private:
  absl::Status LookOnce();
  absl::Status LookAtFiles(const std::optional<VolumeNote>& note);
  // Returns true if the member must wait for a mount, and then describes it as one that cannot use its files.
  bool AwaitsVolume(const std::optional<VolumeNote>& note);
  bool AwaitsVolumeUnopened(const VolumeNote& note);
  void Await(std::string advice, const std::optional<VolumeNote>& note);
  bool HeedsOtherPaths() const;
  absl::Status RestoreIdentity();
  absl::Status OpenDir();
  absl::Status LookAtState();
  absl::Status HeedNote();
  absl::Status LookAtLog();
  absl::Status CountStartsInLog();
  absl::Status Salvage();
  absl::Status Describe(const std::optional<VolumeNote>& note);
  std::string LastName() const;
  absl::Status DescribeNames(const raft::Membership& newest);
  bool HasMissedStart(const VolumeNote& note) const;
  void CompareWithVolumeNote(const std::optional<VolumeNote>& note);
  void AddDamage(absl::string_view what);
  DamageNote Incident() const;
  storage::RaftLogOptions LogOptions() const;
  absl::Status OpenLog(const Decision& decision);

  const Config& config_;
  const storage::Keyring keys_;
  storage::RaftLogObserver* const observer_;
  StateDonor& donor_;
  const uint64_t process_;
  const std::shared_ptr<JoinFile> join_file_;

  std::unique_ptr<Bootstrapped> member_;  // Never null.
  std::string mounts_;                    // Identifies the directories that `member_` has opened.
  std::optional<DamageNote> note_;
  std::optional<storage::LogDiagnosis> log_;
  LogSalvage salvage_;  // Its log is empty unless it reaches further than `log_`.
  BorrowedRuns borrowed_;
  Situation found_;
  StartDamage handled_;
  bool has_found_room_ = false;
  bool seeks_last_write_ = false;
  bool has_older_state_ = false;  // These two are as in FoundOnVolumes.
  bool replaces_parts_ = false;
};

}  // namespace keel::server
