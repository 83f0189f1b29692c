#pragma once

// Lets a restore take a stopped member's directory in the place of a backup: a data directory, a folder former-*, or
// the folder of a state alone, such as state/damaged-N. It changes none of those files.

#include "absl/status/statusor.h"
#include "server/member/restore/restore.h"

namespace keel::server {

// `options.file` is the directory. The state on disk lags behind the log, so the directory's own log is replayed too.
absl::StatusOr<Restored> RestoreMemberDirectory(RestoreOptions options);

}  // namespace keel::server
