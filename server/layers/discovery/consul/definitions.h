#pragma once

// Translates the JSON bodies of Consul's requests into commands.

#include <string>
#include "proto/consul.pb.h"
#include "server/frontend/rest/json_fields.h"

namespace keel::server::consul {

struct Registrant {
  std::string node;  // Without an agent, it is the caller's IP address.
  bool is_agent = false;
  std::string file = {};  // The agent's file that has the definition, if any.
};

absl::StatusOr<consulpb::Request> ParseAgentService(const rest::Json& body, const Registrant& from);
absl::StatusOr<consulpb::Request> ParseAgentCheck(const rest::Json& body, const Registrant& from);
absl::StatusOr<consulpb::Request> ParseCatalogRegistration(const rest::Json& body);
// The session has no id yet.
absl::StatusOr<consulpb::Request> ParseSession(const rest::Json& body, const std::string& node);
absl::StatusOr<consulpb::Request> ParseTxn(const rest::Json& body);

// Returns the checks of a service's definition, in the order that they have in its command.
std::vector<rest::JsonFields> CheckFields(const rest::JsonFields& fields);
absl::StatusOr<consulpb::Health> ParseHealth(const std::string& name);
// Returns the answer to a request for a part of Consul that Keel lacks.
absl::Status NotServedError(const std::string& what);

// No caller may change the check that stands for its agent.
absl::Status RefuseBuiltInCheck(const std::string& id);

}  // namespace keel::server::consul
