#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>
#include "absl/time/time.h"
#include "proto/consul.pb.h"
#include "server/transport/net/http_message.h"

namespace keel::ctl::agent {

// These bound both the changes that the agent remembers and those that wait for a member.
inline constexpr size_t kHostChangesMax = 4096;
inline constexpr size_t kHostChangeBytesMax = 4u << 20;

// A request that adds or removes an instance or a check of this host. A maintenance mode is a check.
struct HostChange {
  // Returns nullopt for any other request, and for a malformed one.
  static std::optional<HostChange> Of(const server::HttpRequest& request, const std::string& node);
  size_t Bytes() const;

  server::HttpRequest request;  // It has the caller's token.
  std::string file;
  std::string instance;  // It is empty for a node's check, and for check/deregister.
  std::set<std::string> checks;
  bool is_instance = false;
  bool removes = false;
  bool drops_other_checks = false;
};

// Remembers what this host has registered, and finds out what the catalog lacks of it. Not thread-safe.
class WantedState {
 public:
  // Notes a change that the cluster has made. Returns false if there is no room for it.
  bool Note(const HostChange& change);
  void ForgetFilesExcept(const std::set<std::string>& kept);
  // Returns the requests that restore what `state` lacks, in their order. It forgets what has ended by right.
  std::vector<server::HttpRequest> Repairs(const consulpb::NodeState& state, absl::Time now);
  bool empty() const { return wanted_.empty(); }

 private:
  void ForgetReaped(const consulpb::NodeState& state, absl::Time now);

  // The node's checks come first, then the instances from old to new, and then their checks.
  std::vector<HostChange> wanted_;
  std::map<std::string, absl::Time> failing_since_;  // The instances whose DeregisterCriticalServiceAfter is running.
};

}  // namespace keel::ctl::agent
