#pragma once

#include "server/frontend/rest/json_fields.h"

namespace keel::server::consul {

enum class Body { kService, kCheck, kCheckUpdate, kCatalogRegistration, kCatalogRemoval, kTxn };

// Refuses a field that no version of Consul has there, because a misspelt one would drop a check or widen a removal.
// An empty one passes, since clients send all the fields that they know.
absl::Status CheckFieldNames(const rest::Json& body, Body kind);
// Parses a request's body, and checks its field names.
absl::StatusOr<rest::Json> ParseBody(const std::string& text, Body kind);

}  // namespace keel::server::consul
