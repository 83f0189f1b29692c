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
// The lease's check has the instance's status, unless an override takes the instance out of service.
void SetLeaseStatus(const std::string& status, consulpb::Check* lease);
std::string LeaseStatus(const consulpb::Check& lease);
consulpb::Check OverrideCheck(const std::string& id, const std::string& status);
// Returns the document as the instance has registered it, or null.
rest::Json StoredDocument(const consulpb::Registration& instance);

// Translates the body of POST /apps/APP into a command.
absl::StatusOr<consulpb::Request> ParseInstance(const std::string& app, const rest::Json& body);
// Returns Eureka's document for any instance of the catalog.
rest::Json InstanceJson(const consul::Listing& listing);

}  // namespace keel::server::eureka
