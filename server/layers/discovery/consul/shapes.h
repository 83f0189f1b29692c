#pragma once

// Renders records as the JSON of Consul's answers.

#include <string>
#include <string_view>
#include <vector>
#include "server/frontend/rest/json_fields.h"
#include "server/layers/discovery/model/public_records.h"
#include "server/transport/net/http_message.h"

namespace keel::server::consul {

rest::Json EntryJson(const consulpb::Entry& entry);
rest::Json SessionJson(const consulpb::Session& session);
rest::Json NodeJson(const consulpb::Registration& node, const std::string& datacenter);
rest::Json ServiceJson(const consulpb::Registration& instance);
// An agent shows no indexes, so its answer changes only with the definition.
rest::Json AgentServiceJson(const consulpb::Registration& instance);
// Returns the same with a ContentHash, which an answer repeats in kHashHeader.
rest::Json HashedServiceJson(const consulpb::Registration& instance);
inline constexpr char kHashHeader[] = "X-Consul-ContentHash";
// Returns the checks of an instance, or those of a node. A caller's node has a serfHealth that always passes.
rest::Json ChecksJson(const consulpb::Registration& owner);
// These two return an entry of health/service, and one of catalog/service.
rest::Json HealthEntryJson(const Listing& listing, const std::string& datacenter);
rest::Json CatalogEntryJson(const Listing& listing, const std::string& datacenter);

// An answer of agent/health/service is about the instance with one id, or about all with one name.
inline constexpr std::string_view kHealthByIdPath = "/v1/agent/health/service/id/";
inline constexpr std::string_view kHealthByNamePath = "/v1/agent/health/service/name/";
bool WantsHealthAsText(const HttpRequest& request);
HttpResponse OwnHealthAnswer(const HttpRequest& request, const std::string& subject,
                             const std::vector<Listing>& listings);

// Returns an instance whose JSON is a sample for CompileFilter().
Listing SampleListing();

}  // namespace keel::server::consul
