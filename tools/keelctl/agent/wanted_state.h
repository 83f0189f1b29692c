#pragma once

#include <deque>
#include <map>
#include <set>
#include <string>
#include <vector>
#include "absl/functional/function_ref.h"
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
  // `is_stored` says that the agent has a --data-dir.
  WantedState(bool is_stored, int64_t rollback_revision)
      : is_stored_(is_stored), rollback_revision_(rollback_revision) {}

  // Notes a change that the cluster has made.
  void Note(const HostChange& change);
  // Returns false if the change adds something, and a bound has been reached.
  bool HasRoomFor(const HostChange& change) const;
  // Returns a change for each instance of this host that an operator has drained without the agent.
  std::vector<HostChange> UnknownDrains(const consulpb::NodeState& state) const;
  // Forgets what has come from files.
  void ForgetFiles(absl::FunctionRef<bool(const HostChange&)> is_kept);
  // Returns the requests that make `state` as the host wants it, in their order. It forgets what has ended by right.
  // It also ends the hold of each instance that lacks nothing, unless the files have left it `incomplete`.
  std::vector<server::HttpRequest> Repairs(const consulpb::NodeState& state, const std::set<std::string>& incomplete,
                                           absl::Time now);
  // Returns whether the instance has checks that this registration of it does not bring along.
  bool HasOtherChecks(const HostChange& registration) const;
  const std::vector<HostChange>& changes() const { return wanted_; }
  // These are the latest removals that no registration has followed, or only one with another token.
  const std::deque<HostChange>& removals() const { return removals_; }
  bool HasRemoved(const std::string& instance) const;
  // The catalog has been as the host wants it after the restore or recovery at this revision.
  int64_t rollback_revision() const { return rollback_revision_; }
  int64_t listed_rollback() const { return listed_rollback_; }

  // The catalog stores an origin with what a request registers. It has a digest of the request, and says whether a
  // --data-dir was to keep it.
  std::string OriginOf(const HostChange& change) const;
  // Returns whether only a lost or older --data-dir can explain that the agent does not know such a record.
  bool ShouldKnow(const std::string& origin) const;

 private:
  using Origins = std::map<std::string, std::string>;  // By id.

  void NoteRemoval(const HostChange& change);
  // Returns null if the instance is not wanted.
  const HostChange* LastRegistration(const std::string& instance) const;
  void ForgetReaped(const consulpb::NodeState& state, absl::Time now);
  // Returns the requests that repeat the removals which a rollback has undone.
  std::vector<server::HttpRequest> RepeatRemovals(const Origins& instances, const Origins& checks, bool is_rolled_back);

  const bool is_stored_;
  int64_t rollback_revision_;
  int64_t listed_rollback_ = 0;  // That of the last listing, even if the cluster refuses some repair.
  std::deque<HostChange> removals_;
  // The node's checks come first, then the instances from old to new, and then their checks.
  std::vector<HostChange> wanted_;
  std::map<std::string, absl::Time> failing_since_;  // The instances whose DeregisterCriticalServiceAfter is running.
};

}  // namespace keel::ctl::agent
