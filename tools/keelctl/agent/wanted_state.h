#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>
#include "tools/keelctl/agent/host_change.h"

namespace keel::ctl::agent {

// These bound both the changes that the agent remembers and those that wait for a member.
inline constexpr size_t kHostChangesMax = 4096;
inline constexpr size_t kHostChangeBytesMax = 4u << 20;

// Remembers what this host has registered, and finds out what the catalog lacks of it. Not thread-safe.
class WantedState {
 public:
  // Notes a change that the cluster has made. Returns false if there is no room for it.
  bool Note(const HostChange& change);
  void ForgetFilesExcept(const std::set<std::string>& kept);
  // Returns the requests that restore what `state` lacks, in their order. It forgets what has ended by right.
  // It also ends the hold of each instance that lacks nothing, unless the files have left it `incomplete`.
  std::vector<server::HttpRequest> Repairs(const consulpb::NodeState& state, const std::set<std::string>& incomplete,
                                           absl::Time now);
  // Returns whether the instance has checks that this registration of it does not bring along.
  bool HasOtherChecks(const HostChange& registration) const;
  const std::vector<HostChange>& changes() const { return wanted_; }

 private:
  void ForgetReaped(const consulpb::NodeState& state, absl::Time now);

  // The node's checks come first, then the instances from old to new, and then their checks.
  std::vector<HostChange> wanted_;
  std::map<std::string, absl::Time> failing_since_;  // The instances whose DeregisterCriticalServiceAfter is running.
};

}  // namespace keel::ctl::agent
