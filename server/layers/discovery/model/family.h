#pragma once

// The command family for the keys, sessions and services of Consul's and Eureka's clients (README.md).

#include <optional>
#include <string>
#include "proto/consul.pb.h"
#include "server/store/apply/command_family.h"
#include "server/store/handlers.h"

namespace keel::server::consul {

inline constexpr uint32_t kFamily = 1;  // This number is in the log.

const CommandFamily& Family();

// Prepares a request for Store::Execute().
FamilyRequest ToFamilyRequest(const consulpb::Request& request);

// Returns nullopt if the bytes hold anything that this version does not know.
std::optional<consulpb::Request> ParseRequest(const std::string& bytes);
// Returns a consulpb::TxnReply for a transaction, and otherwise an empty string.
absl::StatusOr<std::string> Execute(const consulpb::Request& request, const FamilyContext& family);

// These return the request that a key below kSessionPrefix or kUnfinishedPrefix calls for, if any.
std::optional<FamilyRequest> EndIfExpired(Overlay& keys, const std::string& key);
std::optional<FamilyRequest> ResumeIfUnfinished(Overlay& keys, const std::string& key);

}  // namespace keel::server::consul
