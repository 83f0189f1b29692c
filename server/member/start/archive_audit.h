#pragma once

// A start does not wait for an archive that is down or not mounted, and only some members may have one. So the members
// can serve although the archive has writes that they lack. A member therefore keeps each of its pauses in the file
// JOIN, and compares it with the archive while it runs (archive/pause.h). The running cluster outranks the archive, so
// a finding stops nothing. It raises a warning and holds the retention, until the operator gives those writes up.

#include <atomic>
#include <functional>
#include <optional>
#include "absl/synchronization/mutex.h"
#include "base/job.h"
#include "server/member/bootstrap.h"
#include "server/store/member.h"
#include "server/transport/net/detached_tasks.h"
#include "server/upkeep/archive/pause.h"

namespace keel::server {

// Notes that the member has not served since `from`, when it had that entry. An earlier pause that has not ended goes
// on.
void BeginPause(absl::Time from, uint64_t held_index, joining::Record* record);
// Does the same for the time before a first start. `sponsor` is of the cluster, or null if that is new too.
void BeginFirstPause(const joining::Standing* sponsor, joining::Record* record);
// Call it when the operator gives up what the archive may have beyond the member's data.
void ForgetPauses(joining::Record* record);

// Thread-safe. It must live until the Raft node has stopped.
class ArchiveAudit {
 public:
  // `config` has an --archive-dir. It and `data` outlive the audit. Create it before the archiver.
  ArchiveAudit(const Config* config, const Bootstrapped* data);

  // `member` must live until Stop().
  void Start(const Member* member);
  void Stop();

  // Returns an archive::RetentionRule::may_remove. It makes a look of its own, because the archive may have just
  // arrived.
  std::function<bool()> GuardRetention() const;

 private:
  using Finding = absl::StatusOr<std::optional<joining::PassedOver>>;

  absl::Duration Step();
  void FollowClock(absl::Time now);
  void ReadWithQuorum(absl::Time now);
  void EndPause();
  void Look(const joining::Record& record);
  void Conclude(const joining::Record& record, const std::optional<joining::PassedOver>& passed);
  // Returns a task that compares the pauses of `record` with the archive. It owns all that it uses.
  std::function<Finding()> Comparison(const joining::Record& record) const;

  const Config& config_;
  const Bootstrapped& data_;
  const Member* member_ = nullptr;
  std::atomic<bool> is_reading_{false};

  absl::Mutex mu_;
  std::optional<archive::Pause> read_ ABSL_GUARDED_BY(mu_);  // A quorum has answered it. Its `from` is not set.
  absl::Time next_look_ ABSL_GUARDED_BY(mu_) = absl::InfinitePast();  // It is in the infinite future during a look.

  // Only the job uses these.
  absl::Time served_at_;   // The member last had a leader then, by the wall clock.
  absl::Time resumed_at_;  // The last pause ended then, by the monotonic clock.
  int64_t warned_of_ = 0;  // As PassedOver.archived_by.
  DetachedTasks looks_;
  Job job_{"archive-audit", [this] { return Step(); }};
};

}  // namespace keel::server
