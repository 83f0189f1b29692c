#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>
#include "tools/keelctl/agent/host_change.h"

namespace keel::ctl::agent {

// These bound both the changes that the agent remembers and those that wait for a member.
inline constexpr size_t kHostChangesMax = 4096;
inline constexpr size_t kHostChangeBytesMax = 4u << 20;

// Returns a request for which the agent's own token suffices.
server::HttpRequest OwnRemoval(const std::string& id, bool is_instance);

// Remembers what this host has registered, and finds out what the catalog lacks of it. Not thread-safe.
class WantedState {
 public:
  explicit WantedState(std::string memory) : memory_(std::move(memory)) {}

  // Notes a change that the cluster has made.
  void Note(const HostChange& change);
  // Returns false if the change adds something, and a bound has been reached.
  bool HasRoomFor(const HostChange& change) const;
  void ForgetFilesExcept(const std::set<std::string>& kept);
  // Returns the requests that restore what `state` lacks or has in an older form, in their order. It forgets what has
  // ended by right. It also ends the hold of each instance that lacks nothing, unless the files have left it
  // `incomplete`.
  std::vector<server::HttpRequest> Repairs(const consulpb::NodeState& state, const std::set<std::string>& incomplete,
                                           absl::Time now);
  // Returns whether the instance has checks that this registration of it does not bring along.
  bool HasOtherChecks(const HostChange& registration) const;
  const std::vector<HostChange>& changes() const { return wanted_; }
  const std::string& memory() const { return memory_; }  // See origin.h.

 private:
  void ForgetReaped(const consulpb::NodeState& state, absl::Time now);
  bool IsOutdated(const std::string& origin, const HostChange& change) const;

  const std::string memory_;
  int64_t rollback_revision_ = 0;  // The catalog has been complete after this rollback.
  // The node's checks come first, then the instances from old to new, and then their checks.
  std::vector<HostChange> wanted_;
  std::map<std::string, absl::Time> failing_since_;  // The instances whose DeregisterCriticalServiceAfter is running.
};

}  // namespace keel::ctl::agent
