#pragma once

#include <map>
#include <optional>
#include "tools/keelctl/agent/host_change.h"

namespace keel::ctl::agent {

// Has the node's instances and checks as far as the agent knows them, to answer while no member can. Not thread-safe.
class HostView {
 public:
  explicit HostView(std::string node) : node_(std::move(node)) {}

  // Returns whether the request is one for Read().
  static bool Serves(const server::HttpRequest& request);
  // Returns nullopt if the agent does not know the answer. It cannot check a token, so it shows only what was
  // registered with the caller's or with its own.
  std::optional<server::HttpResponse> Read(const server::HttpRequest& request, absl::Time now) const;
  // Returns Consul's refusal if the change is about an instance or a check that the node does not have.
  std::optional<server::HttpResponse> Refusal(const HostChange& change) const;
  // Returns whether the check has had a later heartbeat.
  bool IsOvertaken(const HostChange& heartbeat) const;
  bool HasExpired(const HostChange& heartbeat, absl::Time now) const;

  void Apply(const HostChange& change);
  // Takes over which instances and checks the catalog has.
  void Follow(const consulpb::NodeState& state);

 private:
  template <typename Record>
  struct Known {
    Record record;
    std::optional<std::string> credential = std::nullopt;  // It is missing if the agent has not seen the definition.
    absl::Time fed_at = absl::InfinitePast();
  };

  std::string node_;
  std::map<std::string, Known<consulpb::Registration>> instances_;
  std::map<std::string, Known<consulpb::Check>> checks_;
};

}  // namespace keel::ctl::agent
