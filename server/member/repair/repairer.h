#pragma once

// Watches a running member for damage, and sees its repair through (docs/damage.md). A repair is a restart within the
// process: the start has a peer replace the damaged part (server/cluster/healing/README.md).

#include <atomic>
#include <functional>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "base/job.h"
#include "base/timed_wait.h"
#include "server/cluster/peer/peer_network.h"
#include "server/member/bootstrap.h"
#include "server/store/member.h"
#include "server/store/store.h"

namespace keel::server {

// Thread-safe.
class Repairer {
 public:
  struct Options {
    absl::Duration election_timeout;
    // Shuts the member down. The status is a fatal error, or RestartRequest() to restart it for a repair.
    std::function<void(absl::Status)> end;
    bool joins_anew = false;  // An outdated member restarts instead of ending.
  };

  // `data` outlives the repairer.
  Repairer(Options options, const Bootstrapped* data);
  ~Repairer() { Stop(); }
  Repairer(const Repairer&) = delete;
  Repairer& operator=(const Repairer&) = delete;

  // Adds the metrics and starts the job. The arguments stay valid until Stop().
  void Start(const Member* member, Store* store, PeerNetwork* peers);
  // Idempotent. Only one thread may call it at a time.
  void Stop();

  // Flushes the state if the log is gone. It waits for disk space, rights and descriptors, so call it before
  // MemberDisk::StopWaiting().
  void SaveLastCopy() const;

  // Handles the permanent failure of a component. Damage leads to a repair, and any other error stops the member.
  void OnFailure(const absl::Status& why);
  // Stops the member and blocks later starts. Called when a peer shows that the data directory is an outdated copy.
  void OnForgotten(const absl::Status& why);
  // Restarts the member, which keeps its data. Called when the leader of `term` lacks what this member knows.
  void RefuseLeaderOf(raft::Term term, const absl::Status& why) const;
  // Restarts the member, and tells that start about any damage of the state.
  void Restart() const;

  // Returns false if the log is gone, and then has the job look at the files at once. It may be called before Start().
  bool KeepsWrites();

  // Returns true if the member would restart for a repair now, but must first agree on its turn with the others.
  bool awaits_turn() const { return awaits_turn_ && (!NeedsDonor() || has_donor_ || is_state_back_); }

  // Returns true if the last look has missed a file of the state.
  bool lacks_state() const { return lacks_state_; }
  // Returns true once that has lasted for so long that each peer has looked at its own files too, or if the state is
  // damaged. The member then keeps running, and so keeps its state open, until a survey finds a peer with a sound one.
  bool NeedsDonor() const { return lacks_state_ ? lacks_files_.load() : !data_.store->damage().ok(); }
  void set_has_donor(bool has_donor) { has_donor_ = has_donor; }

  // Returns the reason why the member is not ready, or OK.
  absl::Status Health() const;

 private:
  absl::Status Damage() const;
  absl::Status NoteDamage() const;
  absl::Status SaveState() const;
  void AddMetrics();
  absl::Duration Step();
  void RecordPeers();
  void WatchFiles();
  void WatchAbstention(const raft::CoreStatus& status);
  void WatchOwnAlarm();
  // Returns true if files of the state could not be read or had wrong bytes, and a scrub now finds them sound. It may
  // block for long.
  bool IsStateBack();
  // Returns the new value of awaits_turn().
  bool Repair(const absl::Status& damage, const raft::NodeStatus& status);

  const Options options_;
  const Bootstrapped& data_;
  const Member* member_ = nullptr;
  Store* store_ = nullptr;
  PeerNetwork* peers_ = nullptr;
  std::atomic<bool> awaits_repair_;  // The member started with lost data, and a leader has not repaired it yet.
  std::atomic<bool> has_diverged_{false};
  std::atomic<bool> has_failed_ = false;
  std::atomic<bool> is_forgotten_ = false;  // That note must not be replaced.
  std::atomic<bool> lacks_files_ = false;   // Two looks in a row have missed a file.
  std::atomic<bool> lacks_state_ = false;
  std::atomic<bool> has_unusable_files_ = false;  // The system has refused the last look at a file.
  std::atomic<bool> has_donor_ = false;
  std::atomic<bool> is_state_back_ = false;  // As in IsStateBack().
  std::atomic<bool> awaits_turn_ = false;
  std::atomic<bool> has_missed_log_ = false;  // KeepsWrites() has failed since the job's last step.
  std::atomic<int64_t> repaired_at_ = 0;      // In Unix seconds.

  // Only the background job uses these fields.
  std::vector<PeerStart> recorded_peers_;
  bool has_new_state_;    // The state is new, so an existing CORRUPT alarm is about the old state.
  absl::Status absence_;  // It names the file that the last look has missed.
  bool lacks_log_ = false;
  absl::Time next_look_ = absl::InfinitePast();
  bool has_logged_damage_ = false;
  bool has_followed_ = false;  // As in NextRepairStep().
  bool has_led_ = false;       // The member was the leader at the last step of the repair.
  bool has_noted_damage_ = false;
  absl::Time next_scrub_ = absl::InfinitePast();
  bool is_halted_ = false;  // The only voter has a damaged state, and stays up for reads.
  bool has_ended_ = false;
  absl::Time next_attempt_ = absl::InfinitePast();  // When to retry a leadership transfer or disarming the alarm.

  Job job_{"repair", [this] { return Step(); }};
};

}  // namespace keel::server
