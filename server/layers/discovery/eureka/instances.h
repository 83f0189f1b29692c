#pragma once

// Translates between Eureka's documents and the catalog's registrations.

#include <string>
#include "server/frontend/rest/json_fields.h"
#include "server/layers/discovery/model/public_records.h"

namespace keel::server::eureka {

// Eureka's ids are unique only within an application, so the catalog's id has both.
std::string CatalogId(const std::string& app, const std::string& instance_id);
// An instance's lease is a TTL check. A status that an operator has set is the output of a second check.
inline std::string LeaseCheckId(const std::string& id) { return "service:" + id; }
inline std::string OverrideCheckId(const std::string& id) { return "_eureka_status:" + id; }
bool IsStatus(const std::string& text);

// Translates the body of POST /apps/APP into a command.
absl::StatusOr<consulpb::Request> ParseInstance(const std::string& app, const rest::Json& body);
// Returns Eureka's document for any instance of the catalog.
rest::Json InstanceJson(const consul::Listing& listing);

}  // namespace keel::server::eureka
