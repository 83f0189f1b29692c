#pragma once

#include <functional>
#include <optional>
#include <vector>

#include "absl/synchronization/mutex.h"
#include "absl/time/time.h"
#include "base/clock.h"
#include "server/upkeep/archive/format.h"

namespace keel::server::archive {

struct Stamp {
  Moment moment;
  absl::Time at;         // By the monotonic clock.
  bool is_idle = false;  // Nothing was applied.
};

// Makes one stamp of two that follow each other. The entries of the earlier one then seem later than they were, never
// earlier, and `unconfirmed` says by how much.
Stamp MergeStamps(const Stamp& earlier, const Stamp& later);

// Notes when the member applied what. Log entries carry no time, so this is the archive's only source of it.
// Thread-safe; no call waits for anything but the others, which only touch memory.
class Timeline {
 public:
  // The first stamp is that of `start`.
  Timeline(const Clock* clock, std::function<absl::Time()> time_of_day, const Position& start);

  // Around each change of the state, by one thread at a time. The time is taken before, so that it is earlier than any
  // answer to a client.
  void BeginApply();
  void EndApply(const Position& reached);

  // Everything that was committed before `asked`, by the monotonic clock, has been applied.
  void Confirm(absl::Time asked);
  // Adds a stamp that says that nothing has changed until now, if the member is up to date and is not applying.
  void MarkIdle();

  // Hands over the stamps since the last call. They count for oldest_change() until SetOldestTaken().
  std::vector<Stamp> Take();
  void SetOldestTaken(absl::Time at);
  // Of the changes that are in no piece yet; InfiniteFuture: there is none.
  absl::Time oldest_change() const;

 private:
  Stamp StampNow() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void Add(const Stamp& stamp) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  const Clock& clock_;
  const std::function<absl::Time()> time_of_day_;

  mutable absl::Mutex mu_;
  Position position_ ABSL_GUARDED_BY(mu_);
  std::optional<Stamp> previous_ ABSL_GUARDED_BY(mu_);
  std::optional<Stamp> applying_ ABSL_GUARDED_BY(mu_);
  std::vector<Stamp> stamps_ ABSL_GUARDED_BY(mu_);
  absl::Time confirmed_ ABSL_GUARDED_BY(mu_) = absl::InfinitePast();
  absl::Time oldest_here_ ABSL_GUARDED_BY(mu_) = absl::InfiniteFuture();
  absl::Time oldest_taken_ ABSL_GUARDED_BY(mu_) = absl::InfiniteFuture();
};

}  // namespace keel::server::archive
