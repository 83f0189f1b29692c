#pragma once

// The commands that change instances, nodes and checks. proto/consul.proto says what each does.

#include "proto/consul.pb.h"
#include "server/layers/discovery/model/context.h"

namespace keel::server::consul {

absl::Status AddToCatalog(consulpb::Add add, const CommandContext& context);
absl::Status RemoveFromCatalog(const consulpb::Remove& remove, const CommandContext& context);
absl::Status ReportHealth(const consulpb::Report& report, const CommandContext& given);
absl::Status AddMeta(const consulpb::Registration& given, const CommandContext& context);

// Returns the answer to a heartbeat for a check that does not exist or has no TTL.
absl::Status NoTtlCheckError(const std::string& check);

}  // namespace keel::server::consul
