#pragma once

// Decides whether a proposal is carried out at once or as a rollout.

#include <set>
#include <string>

#include "records/release/proposal.h"
#include "records/release/rollout.h"

namespace keel::release {

struct Pace {
  bool is_automatic = false;  // The release is a rollout to all instances, even if none of them restarts.
  RolloutTerms terms = {};
  // If it is not automatic, new files must keep one instance healthy for so long. By default two checks fail in 10 s.
  absl::Duration trial = absl::Seconds(12);
};

// Adds a rollout to the proposal if the pace asks for one, or if too many instances would restart together. Returns
// kFailedPrecondition if that rollout could not begin, or would be taken back at once.
absl::StatusOr<Proposal> ReadAndPace(const Commit& commit, const StoredConfig& stored, const Proposal& proposal,
                                     const Pace& pace, std::set<std::string>* warnings);

}  // namespace keel::release
