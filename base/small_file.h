#pragma once

#include <cstddef>
#include <string>

#include "absl/status/statusor.h"

namespace keel {

// Reads a whole file of keys, certificates or settings, which may be a pipe. A larger file is kInvalidArgument. Other
// errors have the codes of absl::ErrnoToStatus(): kNotFound for a missing file, and kFailedPrecondition for a
// directory.
absl::StatusOr<std::string> ReadSmallFile(const std::string& path, size_t bytes_max = 1u << 20);
// Reads `fd` in the same way, until it ends or would block. Errors call it `name`.
absl::StatusOr<std::string> ReadRest(int fd, const std::string& name, size_t bytes_max);

// Returns the reason in an error of these functions, without the file's name.
std::string WhyUnreadable(const absl::Status& error);

}  // namespace keel
