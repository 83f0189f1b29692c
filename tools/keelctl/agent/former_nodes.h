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
  FormerNodes(const Options* options, std::set<std::string> names, MemberLink* link, Registrar* registrar, Say say);

 private:
  absl::Duration Step();
  // Returns false if the node has to be looked at again.
  bool Retire(const std::string& name);

  const Options& options_;
  const std::set<std::string> names_;
  std::set<std::string> undecided_ = names_;  // A rollback may bring any node back.
  int64_t rollback_revision_ = 0;
  MemberLink& link_;
  Registrar& registrar_;
  std::set<std::string> awaited_;  // The log has said that these nodes stay for an instance.
  const Say say_;
  absl::Time started_at_ = Clock::Real().Now();
  Job job_{"former-nodes", [this] { return Step(); }};
};

}  // namespace keel::ctl::agent
