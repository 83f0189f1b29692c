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
  absl::Time at;         // A monotonic time.
  bool is_idle = false;  // Nothing was applied.
};

// Merges two consecutive stamps into one with the later wall-clock time. The resulting timing error for the entries of
// `earlier` is added to Moment::unconfirmed.
Stamp MergeStamps(const Stamp& earlier, const Stamp& later);

// Records when the member applied each entry. Log entries carry no time, so this is the archive's only source of it.
// Thread-safe, and no call does I/O.
class Timeline {
 public:
  // Records a first stamp with the position `start` and the current time.
  Timeline(const Clock* clock, std::function<absl::Time()> time_of_day, const Position& start);

  // Call these before and after each apply, from one thread at a time. BeginApply() takes the timestamp, so that it
  // precedes any response to a client.
  void BeginApply();
  void EndApply(const Position& reached);

  // Records that everything committed before the monotonic time `asked` has been applied.
  void Confirm(absl::Time asked);
  bool was_confirmed() const;
  bool is_up_to_date() const;
  // Adds a stamp that says that nothing has changed until now, if the member is up to date and is not applying.
  void MarkIdle();

  // Removes and returns the recorded stamps. They still count for oldest_change() until SetOldestTaken() is called.
  std::vector<Stamp> Take();
  void SetOldestTaken(absl::Time at);
  // Returns when the oldest change not yet written to an archive file was applied, or InfiniteFuture if there is none.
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
