#pragma once

// The engine of a Session: renews its lease, keeps its SessionClock, tells of changes.

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <thread>

#include "absl/status/status.h"
#include "absl/synchronization/mutex.h"
#include "base/clock.h"
#include "client/src/core.h"
#include "client/src/deadline.h"
#include "client/src/session_clock.h"
#include "keel/lease.h"
#include "keel/session.h"

namespace keel::client {

// Thread-safe. Kept alive by its Session and by the timer or renewal that is pending; that chain ends when the session
// is lost. Lock order: mu_ before anything of the Core but its registry.
class SessionCore : public std::enable_shared_from_this<SessionCore> {
 public:
  SessionCore(std::shared_ptr<Core> core, LeaseId lease, absl::Duration ttl, absl::Time granted_sent_at,
              std::function<void(SessionState)> on_change, const Clock& clock);

  // Begins to renew.
  void Start();
  // Lost from now on; no more renewals.
  void End();
  // No more calls of `on_change`; waits for one that runs, unless this is the thread that runs it.
  void Mute();

  LeaseId lease() const { return lease_; }
  absl::Duration ttl() const;
  SessionState state();
  absl::Duration remaining();
  bool WaitUntilLost(Deadline deadline);

  // Runs `hook` once when the session is lost, on whatever thread notices; at once if it is already. The hook must not
  // block. 0 if it has run already.
  uint64_t AddLossHook(std::function<void()> hook);
  // After it the hook does not begin any more, though it may be running still.
  void RemoveLossHook(uint64_t id);
  // Runs `hook` whenever a renewal succeeds after one has failed. It must not block, and may still run once removed.
  uint64_t AddRecoveryHook(std::function<void()> hook);
  void RemoveRecoveryHook(uint64_t id);
  // Renews ahead of time, to find out whether the lease still exists.
  void RenewNow();

  // For one object of a recipe: `key`, or if another one of this session has that already, `key` with a number. It is
  // nobody else's as long as the pointer lives, so that each holds, and gives up, what is its own.
  std::shared_ptr<const std::string> OwnKey(const std::string& key);

  Core& core() { return *core_; }

 private:
  // Looks at the clock; renews what is due; asks to be called again.
  void Tick();
  void Renew(absl::Time now, absl::Duration timeout);
  void Renewed(absl::Time sent_at, const absl::StatusOr<absl::Duration>& answer);
  // Replaces the tick that was scheduled before, which is that of this number; if there has been another one since,
  // that one counts.
  void ScheduleTick(absl::Duration delay, uint64_t replaced);
  // The state now; tells of a change, and moves the loss hooks to `lost` to be run without the lock.
  SessionState Look(std::map<uint64_t, std::function<void()>>* lost) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  bool IsLost() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) { return told_ == SessionState::kLost; }
  absl::Time NextRenewal() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Calls `on_change` for what is in untold_.
  void Tell();
  bool CallbackIsAway() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    return running_callback_ == std::thread::id() || running_callback_ == std::this_thread::get_id();
  }
  static void Run(const std::map<uint64_t, std::function<void()>>& hooks);

  const std::shared_ptr<Core> core_;
  const LeaseId lease_;
  const std::function<void(SessionState)> on_change_;
  const Clock& time_;

  mutable absl::Mutex mu_;
  SessionClock clock_ ABSL_GUARDED_BY(mu_);
  SessionState told_ ABSL_GUARDED_BY(mu_) = SessionState::kLive;
  std::map<uint64_t, std::function<void()>> loss_hooks_ ABSL_GUARDED_BY(mu_);
  std::map<uint64_t, std::function<void()>> recovery_hooks_ ABSL_GUARDED_BY(mu_);
  uint64_t next_hook_ ABSL_GUARDED_BY(mu_) = 1;
  std::set<std::string> keys_ ABSL_GUARDED_BY(mu_);       // Given out by OwnKey().
  std::deque<SessionState> untold_ ABSL_GUARDED_BY(mu_);  // Changes of which `on_change` is still to be told, in order.
  bool tell_posted_ ABSL_GUARDED_BY(mu_) = false;         // Tell() runs, or will.
  bool closed_ ABSL_GUARDED_BY(mu_) = false;              // End() was called.
  bool muted_ ABSL_GUARDED_BY(mu_) = false;
  std::thread::id running_callback_ ABSL_GUARDED_BY(mu_);
  uint64_t tick_ ABSL_GUARDED_BY(mu_) = 0;  // Number of the latest scheduled tick; earlier ones do nothing.
  std::optional<TimerThread::Id> tick_timer_ ABSL_GUARDED_BY(mu_);
  bool renewing_ ABSL_GUARDED_BY(mu_) = false;
  bool renew_now_ ABSL_GUARDED_BY(mu_) = false;
  bool renewal_failed_ ABSL_GUARDED_BY(mu_) = false;
  absl::Time retry_at_ ABSL_GUARDED_BY(mu_) = absl::InfinitePast();
};

}  // namespace keel::client
