#pragma once

#include <string>

#include "absl/status/statusor.h"

namespace keel::storage {

// Reads a file of keys or settings, of at most 1 MiB. It may be a pipe. Errors are those of storage/disk.h.
absl::StatusOr<std::string> ReadSmallFile(const std::string& path);

}  // namespace keel::storage
