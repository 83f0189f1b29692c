#pragma once

// A start does not wait for an archive that is down or not mounted, and only some members may have one. So the members
// can serve although the archive has writes that they lack. A member therefore keeps each of its pauses in the file
// JOIN, and compares it with the archive while it runs (pause_check.h). The running cluster outranks the archive, so a
// finding stops nothing. It raises a warning and holds the retention, until the operator accepts the loss.

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include "absl/synchronization/mutex.h"
#include "base/job.h"
#include "server/member/bootstrap.h"
#include "server/member/start/pause_check.h"
#include "server/store/member.h"
#include "server/transport/net/detached_tasks.h"

namespace keel::server {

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
  struct Look {
    explicit Look(PauseCheck begun) : check(std::move(begun)) {}

    PauseCheck check;
    absl::StatusOr<archive::Catalog> catalog;
    absl::Duration took;
    std::atomic<bool> has_listed{false};  // The job may use the other fields once this is set.
  };
  // A read with a quorum.
  struct Read {
    absl::Time began;
    bool ends_pause = false;  // Otherwise it follows the listing of `look_`.
    archive::Position result = {};
  };

  absl::Duration Step();
  void ReadWithQuorum(Read read);
  void TakeRead();
  void BeginLook(const joining::Record& record);
  void EndLook();
  PauseCheck CheckOf(const joining::Record& record) const;

  const Config& config_;
  const Bootstrapped& data_;
  const Member* member_ = nullptr;
  std::atomic<bool> is_reading_{false};
  std::atomic<bool> is_held_{false};  // The archive has a note of a loss that awaits the operator.

  absl::Mutex mu_;
  std::optional<Read> read_ ABSL_GUARDED_BY(mu_);  // A quorum has answered it.

  // Only the job uses these.
  absl::Time served_at_;   // The member last had a leader then, by the wall clock.
  absl::Time resumed_at_;  // The last pause ended then, by the monotonic clock.
  absl::Time next_look_ = absl::InfinitePast();
  // A bucket charges for a listing, and is not mounted late. So one look compares it, unless the pauses change.
  bool seeks_only_notes_ = false;
  std::shared_ptr<Look> look_;  // It is null between looks.
  Metrics::Labels warned_of_;
  DetachedTasks looks_;
  Job job_{"archive-audit", [this] { return Step(); }};
};

}  // namespace keel::server
