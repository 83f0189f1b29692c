#pragma once

// Translates the JSON bodies of Consul's requests into commands.

#include <string>
#include "proto/consul.pb.h"
#include "server/frontend/rest/json_fields.h"

namespace keel::server::consul {

// `node` is the caller's IP address.
absl::StatusOr<consulpb::Request> ParseAgentService(const rest::Json& body, const std::string& node);
absl::StatusOr<consulpb::Request> ParseAgentCheck(const rest::Json& body, const std::string& node);
absl::StatusOr<consulpb::Request> ParseCatalogRegistration(const rest::Json& body);
// The session has no id yet.
absl::StatusOr<consulpb::Request> ParseSession(const rest::Json& body, const std::string& node);
absl::StatusOr<consulpb::Request> ParseTxn(const rest::Json& body);

absl::StatusOr<consulpb::Health> ParseHealth(const std::string& name);
// Returns the answer to a request for a part of Consul that Keel lacks.
absl::Status NotServedError(const std::string& what);

}  // namespace keel::server::consul
