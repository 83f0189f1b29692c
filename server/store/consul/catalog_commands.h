#pragma once

// The commands that change instances, nodes and checks. proto/consul.proto says what each does.

#include "proto/consul.pb.h"
#include "server/store/apply/command_family.h"

namespace keel::server::consul {

absl::Status AddToCatalog(const consulpb::Add& add, const FamilyContext& context);
absl::Status RemoveFromCatalog(const consulpb::Remove& remove, const FamilyContext& context);
absl::Status ReportHealth(const consulpb::Report& report, const FamilyContext& context);
absl::Status AddMeta(const consulpb::Registration& given, const FamilyContext& context);

// Returns the answer to a heartbeat for a check that does not exist or has no TTL.
absl::Status NoTtlCheckError(const std::string& check);

}  // namespace keel::server::consul
