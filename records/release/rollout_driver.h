#pragma once

#include <map>
#include <string>
#include <utility>

#include "records/release/rollout.h"
#include "records/release/writes.h"

namespace keel::release {

// Feeds a rollout's state machine from the store, and stores its steps. The leader runs one driver, and so does each
// keelctl that follows the rollout. They cannot conflict, because a step fails if anything has changed since it was
// planned. Owned by one thread.
class RolloutDriver {
 public:
  RolloutDriver(Commit commit, std::string prefix) : commit_(std::move(commit)), prefix_(std::move(prefix)) {}

  // Reads the configuration and its instances. `now` is of a monotonic clock.
  absl::Status Look(absl::Time now);
  // Takes the step that is due, if any. `date` is for the history. REQUIRES: the last Look() has succeeded.
  absl::Status Act(absl::Time date);

  // These are as of the last Look().
  const StoredConfig& stored() const { return stored_; }
  const Fleet& fleet() const { return fleet_; }

 private:
  // Maps each selected instance's name and create revision to the revision of its latest report.
  using Roll = std::map<std::pair<std::string, int64_t>, int64_t>;

  absl::Status Refresh();
  absl::StatusOr<Writes> PlanEnd(const Rollout& rollout, absl::Time date) const;

  const Commit commit_;
  const std::string prefix_;
  StoredConfig stored_;
  Fleet fleet_;
  Observation seen_;
  Roll roll_;
  absl::Time looked_at_ = absl::InfiniteFuture();  // It is infinite unless the last look has succeeded.
};

}  // namespace keel::release
