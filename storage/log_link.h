#pragma once

// --wal-dir makes DATA_DIR/log a symbolic link. Tools and older versions therefore find the log without the flag.

#include <string>
#include "absl/status/status.h"

namespace keel::storage {

// Returns OK if LinkLogDir() would succeed, and changes nothing. `has_run` is false for a new or restored member, which
// must not adopt an existing log.
absl::Status CheckLogLink(const std::string& data_dir, const std::string& wal_dir, bool has_run);

// Creates the link, unless `wal_dir` is empty or linked already, and `wal_dir` for a member that has not run yet. It
// never moves or deletes a log. REQUIRES: the caller holds the lock of the data directory.
absl::Status LinkLogDir(const std::string& data_dir, const std::string& wal_dir, bool has_run);

}  // namespace keel::storage
