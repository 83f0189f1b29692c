#pragma once

// Reads the spool of a member that has encryption keys. Such a member encrypts its spool like its other files, but the
// archive must not depend on a member's key.

#include <atomic>
#include <string>

#include "server/upkeep/archive/files.h"
#include "server/upkeep/archive/options.h"

namespace keel::server::archive {

// Passes at most `bytes_max` bytes of the content to `sink`, and returns the size of the whole content.
absl::StatusOr<uint64_t> ReadDecrypted(const std::string& path, uint64_t offset, uint64_t bytes_max, ChunkSink sink);

// Runs the archive command on a temporary copy of the spooled file `name`, without the member's encryption.
absl::Status RunCommandOnCopy(const ArchiverOptions& options, const std::string& name,
                              const std::atomic<bool>& cancelled);

}  // namespace keel::server::archive
