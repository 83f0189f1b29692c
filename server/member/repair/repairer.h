#pragma once

// Watches a running member for damage, and sees its repair through (docs/damage.md). A repair is a restart within the
// process: the start sets the damaged part aside (data_opener.h), and Raft brings back what is missing.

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
    // Ends the member, with an error or with RestartRequest().
    std::function<void(absl::Status)> end;
  };

  // `data` outlives the repairer.
  Repairer(Options options, const Bootstrapped* data);
  ~Repairer() { Stop(); }
  Repairer(const Repairer&) = delete;
  Repairer& operator=(const Repairer&) = delete;

  // Adds the metrics and starts the job. The arguments stay valid until Stop().
  void Start(const Member* member, Store* store, PeerNetwork* peers);
  // Idempotent; by one thread at a time.
  void Stop();

  // A part of the member has stopped for good. Damage leads to a repair, and anything else ends the member.
  void OnFailure(const absl::Status& why);
  // A peer has shown that the directory is older than what the member has promised. The member ends, and stays out.
  void OnForgotten(const absl::Status& why) const;

  // Says why the member must not count as ready, or is OK.
  absl::Status Health() const;

 private:
  absl::Status Damage() const;
  void AddMetrics();
  absl::Duration Step();
  void RecordPeers();
  void WatchAbstention(const raft::CoreStatus& status);
  void WatchOwnAlarm();
  void Repair(const absl::Status& damage, const raft::NodeStatus& status);

  const Options options_;
  const Bootstrapped& data_;
  const Member* member_ = nullptr;
  Store* store_ = nullptr;
  PeerNetwork* peers_ = nullptr;
  std::atomic<bool> awaits_repair_;  // The start has left a doubt, and the member has not caught up since.
  std::atomic<bool> has_failed_ = false;
  std::atomic<int64_t> repaired_at_ = 0;  // In Unix seconds.

  // The job's.
  std::vector<PeerStart> recorded_peers_;
  bool has_new_state_;  // The state is a peer's, so a CORRUPT alarm in it is about the one that was set aside.
  bool has_logged_damage_ = false;
  bool has_ended_ = false;
  absl::Time next_attempt_ = absl::InfinitePast();  // To hand over, or to disarm the alarm.
  absl::Time next_complaint_;

  Job job_{"repair", [this] { return Step(); }};
};

}  // namespace keel::server
