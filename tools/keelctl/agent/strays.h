#pragma once

#include <map>
#include <string>
#include <vector>
#include "tools/keelctl/agent/wanted_state.h"

namespace keel::ctl::agent {

// An instance or a check that has come through this node's agent, and that the agent no longer knows.
struct Stray {
  std::string id;
  bool is_instance = false;
  std::string endpoint = {};  // The instance must stay if it accepts connections at this HOST:PORT.
};

// Finds the stray checks, and the stray instances that show no sign of life (docs/agent.md, "Registrations"). Not
// thread-safe.
class StrayFinder {
 public:
  // What a file has defined counts only if `knows_files`.
  std::vector<Stray> Find(const consulpb::NodeState& state, const WantedState& wanted, bool knows_files,
                          absl::Time now);
  // Leaves out for a while an instance that has shown a sign of life.
  void Spare(const std::string& id, absl::Time now);

 private:
  std::map<std::string, absl::Time> spared_until_;  // It has only the instances of the last Find().
};

}  // namespace keel::ctl::agent
