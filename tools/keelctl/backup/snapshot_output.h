#pragma once

// Encrypts or uploads a snapshot while it is written, without a temporary file.

#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"

namespace keel::ctl {

// Checks the syntax of the arguments of WriteSnapshot().
absl::Status CheckSnapshotOutput(const std::string& target, const std::vector<std::string>& recipients);

// Writes and verifies a plain snapshot at `path`, which may be a pipe, as Maintenance::SaveSnapshot() does.
using SnapshotProducer = absl::FunctionRef<absl::Status(const std::string& path)>;

// Stores the snapshot at `target`, a path or s3://BUCKET/KEY, encrypted if there are `recipients`. A file or an object
// is replaced only if `produce` succeeds.
absl::Status WriteSnapshot(const std::string& target, const std::vector<std::string>& recipients,
                           SnapshotProducer produce);

}  // namespace keel::ctl
