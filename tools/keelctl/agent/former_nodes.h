#pragma once

#include <set>
#include <string>
#include "base/clock.h"
#include "tools/keelctl/agent/registrar.h"

namespace keel::ctl::agent {

// Removes the nodes for which the agent's --data-dir has stood under other names. The folder may be a copy from another
// host, so a node goes only once it has failed, and only if it has this node's address or was registered from this
// place.
class FormerNodes {
 public:
  // `on_done` runs once no node is left to decide on.
  FormerNodes(const Options* options, std::set<std::string> names, MemberLink* link, Registrar* registrar, Say say,
              std::function<void()> on_done);

 private:
  absl::Duration Step();
  // Returns false if the node has to be looked at again.
  bool Retire(const std::string& name);

  const Options& options_;
  std::set<std::string> names_;
  MemberLink& link_;
  Registrar& registrar_;
  std::set<std::string> awaited_;  // The log has said that these nodes stay for an instance.
  const Say say_;
  const std::function<void()> on_done_;
  const absl::Time started_at_ = Clock::Real().Now();
  Job job_{"former-nodes", [this] { return Step(); }};
};

}  // namespace keel::ctl::agent
