#pragma once

#include <cstdint>
#include <string>
#include <vector>
#include "absl/status/statusor.h"
#include "server/member/config.h"

namespace keel::server {

// Checks the flags of joining, discovery and zones, as a part of Config::Validate().
absl::Status CheckJoinFlags(const Config& config);

// Returns the addresses of --join. One without a port gets this member's peer port.
absl::StatusOr<std::vector<Url>> JoinAddresses(const Config& config);

// These return the flag's value, or what its file holds now. The size is zero without --join.
absl::StatusOr<uint32_t> ReadClusterSize(const Config& config);
std::string ReadRecoveryToken(const Config& config);

}  // namespace keel::server
