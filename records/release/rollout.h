#pragma once

// The state machine of a rollout (docs/rollouts.md). It has no clock, no memory and no I/O.
//
// A rollout moves the percentage of the stage's selector just past the instances of the next wave, so an instance needs
// to know nothing of waves. It goes through the first audience, then through all instances, and after a fault back to
// none.

#include <cstdint>
#include <string>
#include <vector>

#include "records/release/instances.h"

namespace keel::release {

// The instances, and the files that each of them should run.
struct Fleet {
  const std::string& DueAt(const Instance& instance) const {
    return instance.IsSelectedBy(selector) ? staged_id : released_id;
  }
  // Returns whether the instance is on its way to the files that it should run.
  bool IsMoving(const Instance& instance) const;
  bool IsServing(const Instance& instance) const;
  // Counts the different names among the reports that `audience` selects and that were created up to `revision`.
  uint32_t CountNames(const records::StageSelector& audience = {}, int64_t revision = INT64_MAX) const;
  int64_t WaveSize(const Rollout& rollout) const;
  // Returns how many serving instances may be interrupted now. That is at least one unless waiting would help.
  int64_t Allowance(const Rollout& rollout) const;

  std::vector<Instance> instances = {};
  records::StageSelector selector = {.percent = 0};
  std::string released_id = {};
  std::string staged_id = {};
};
Fleet FleetOf(const StoredConfig& stored, std::vector<Instance> instances);

// What one observer has seen. A new observer begins at zero, which only makes a wave last longer.
struct Observation {
  absl::Duration waited = absl::ZeroDuration();  // The time since the rollout's last step.
  absl::Duration quiet = absl::ZeroDuration();   // The part of it in which no selected instance has changed its report.
  std::string departed = "an instance";          // The last selected instance whose report has gone.
};

struct RolloutStep {
  Rollout rollout;
  records::StageSelector selector;
  bool has_arrived = false;  // The goal is reached, and the rollout ends.
};
// Returns the next state, which equals the present one if the rollout has to wait.
RolloutStep NextStep(const Rollout& rollout, const Fleet& fleet, const Observation& seen);

// Returns a text such as "accepted by 3 of 5 selected instances".
std::string ProgressText(const Fleet& fleet);

}  // namespace keel::release
