#pragma once

#include <set>
#include <string>
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "proto/consul.pb.h"
#include "server/transport/net/http_message.h"

namespace keel::ctl::agent {

// A request that adds or removes an instance or a check of this host, or feeds a TTL check. A maintenance mode is a
// check.
struct HostChange {
  // Returns kNotFound for any other request, and another error for a malformed one.
  static absl::StatusOr<HostChange> Of(const server::HttpRequest& request, const std::string& node, absl::Time at);
  size_t Bytes() const;
  bool is_heartbeat() const { return parsed.has_report(); }

  server::HttpRequest request;  // It has the caller's token.
  consulpb::Request parsed;     // It is empty for a deregistration.
  absl::Time at;                // The time of arrival is the wall clock's, because it must outlast a restart.
  std::string file;
  std::string instance;  // It is empty for a node's check, a heartbeat, and check/deregister.
  std::set<std::string> checks;
  bool is_instance = false;
  bool removes = false;
  bool drops_other_checks = false;
};

// Returns the request's token or password, or an empty string if it has the agent's rights.
std::string CredentialOf(const server::HttpRequest& request);
server::HttpRequest WithCredential(server::HttpRequest request, const std::string& credential);

}  // namespace keel::ctl::agent
