#pragma once

#include <map>
#include <string>
#include <vector>
#include "tools/keelctl/agent/broken_files.h"
#include "tools/keelctl/agent/wanted_state.h"

namespace keel::ctl::agent {

// An instance or a check that the agent does not know. It has come through a former agent of this node, or through
// catalog/register.
struct Stray {
  std::string id;
  bool is_instance = false;
  std::string endpoint = {};  // The instance must stay if it accepts connections at this HOST:PORT.
};

// Finds the stray checks, and the stray instances that show no sign of life (docs/agent.md, "Registrations"). Not
// thread-safe.
class StrayFinder {
 public:
  // What a file has defined counts only if `left_out` is set, which says what the files that are not loaded define.
  std::vector<Stray> Find(const consulpb::NodeState& state, const WantedState& wanted,
                          const std::optional<BrokenFiles>& left_out, absl::Time now);
  // Leaves out for a while an instance that has shown a sign of life.
  void Spare(const std::string& id, absl::Time now);
  // Returns the node's stray checks that the last Find() has left out, because stray instances depend on them.
  const std::vector<std::string>& kept_checks() const { return kept_checks_; }

 private:
  std::vector<std::string> kept_checks_;
  // These have only the ids of the last Find().
  std::map<std::string, absl::Time> spared_until_;
  std::map<std::string, absl::Time> foreign_since_;  // These are records of catalog/register or of an empty file.
};

}  // namespace keel::ctl::agent
