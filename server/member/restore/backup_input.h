#pragma once

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "storage/mapped_file.h"

namespace keel::server {

// The backup at `path`; "-" is standard input. A plain file is mapped as it is. Anything else comes but once, and a
// backup is read in several passes: a pipe is copied to a file without a name below `spool_dir`, or above it when that
// does not exist yet, which is gone with the process.
absl::StatusOr<std::unique_ptr<storage::MappedFile>> OpenBackup(const std::string& path, const std::string& spool_dir);

// How messages speak of `path`.
std::string BackupName(const std::string& path);

}  // namespace keel::server
