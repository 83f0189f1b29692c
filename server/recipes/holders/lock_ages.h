#pragma once

#include "base/clock.h"
#include "server/recipes/holders/lock_source.h"
#include "server/store/read/revision_times.h"

namespace keel::server {

// Finds out when places were taken, and since when they hold. A holder got its lock when the last older rival was
// deleted, so the history is searched for that revision. Where it is compacted, or once the searches of this object
// have used up their time, the bounds of an age are wider.
class LockAges {
 public:
  LockAges(const storage::KeyspaceReader* keys, const RevisionTimes* times, const Clock* clock)
      : keys_(*keys), times_(*times), clock_(*clock) {}

  void Fill(FoundPlace* place) const;

 private:
  // Returns nullopt if the history does not tell.
  std::optional<bool> WaitedAt(const FoundPlace& place, int64_t revision) const;
  // Returns the age of an event between two revisions, inclusive.
  api::LockPlace::Age AgeBetween(int64_t first, int64_t last) const;

  const storage::KeyspaceReader& keys_;
  const RevisionTimes& times_;
  const Clock& clock_;
  const absl::Time now_ = clock_.Now();
};

}  // namespace keel::server
