#pragma once

#include <atomic>
#include <string>

#include "absl/status/statusor.h"
#include "server/upkeep/archive/s3/signature.h"

namespace keel::server::archive::s3 {

// Runs a profile's credential_process. Returns when its credentials expire, which may be never. `cancelled` may be
// null.
absl::StatusOr<absl::Time> RunCredentialProcess(const std::string& command, const std::atomic<bool>* cancelled,
                                                Credentials* credentials);

}  // namespace keel::server::archive::s3
