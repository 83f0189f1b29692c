#pragma once

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "storage/mapped_file.h"

namespace keel::server {

// Opens the backup at `path`, where "-" is standard input. A backup is read in several passes, so a pipe is first
// copied to an unnamed temporary file in `spool_dir`, or in a parent directory if `spool_dir` does not exist yet.
absl::StatusOr<std::unique_ptr<storage::MappedFile>> OpenBackup(const std::string& path, const std::string& spool_dir);

// Returns the name that messages use for `path`.
std::string BackupName(const std::string& path);

}  // namespace keel::server
