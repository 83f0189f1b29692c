#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>
#include "absl/synchronization/mutex.h"
#include "base/job.h"
#include "server/recipes/lock/key_watches.h"

namespace keel::server {

// Parks requests until one of their keys changes. A waiter has no thread, and all waiters for one range share a
// watcher. The caller bounds their number. Thread-safe.
class ChangeWaiters {
 public:
  enum class Reason { kChanged, kTimeUp, kNoLeader, kCancelled };
  using Range = std::pair<std::string, std::string>;  // A key and a range end.
  struct Waiter {
    std::set<Range> ranges;
    storage::Revision seen;  // Only later changes count, but kChanged may come without one.
    absl::Time deadline;
    bool needs_leader = false;
    absl::AnyInvocable<void(Reason)> wake;  // It is called once, and must not block.
  };

  explicit ChangeWaiters(Store* store);
  ~ChangeWaiters() { Stop(); }  // NOLINT(bugprone-exception-escape): only a failed allocation throws.

  // Returns an id for Cancel().
  uint64_t Add(Waiter waiter);
  void Cancel(uint64_t id);
  // Cancels the present and all later waiters.
  void Stop();

 private:
  // A group ends at the first change of its range.
  struct Group {
    int64_t watch = 0;
    storage::Revision seen;
    std::set<uint64_t> waiters;
  };

  absl::Duration Step();
  // REQUIRES: `mu_` is held.
  void Join(const Range& range, uint64_t id);
  void Release(uint64_t id, Reason reason);
  void WakeReleased();

  Store& store_;
  absl::Mutex mu_;  // Guards all below but the job.
  Job job_{"waiters", [this] { return Step(); }, store_.scheduler()};
  std::optional<KeyWatches> watches_;  // Empty after Stop().
  uint64_t last_id_ = 0;
  std::map<uint64_t, Waiter> waiters_;
  std::map<Range, Group> groups_;
  std::set<std::pair<absl::Time, uint64_t>> deadlines_;
  std::vector<std::pair<absl::AnyInvocable<void(Reason)>, Reason>> released_;
};

}  // namespace keel::server
