#pragma once

// Proves that an archive can be restored, and that it holds what the cluster holds.

#include <cstdint>

#include "absl/status/statusor.h"
#include "keel/client.h"
#include "server/member/restore/archive_restore.h"

namespace keel::ctl {

struct VerifyOptions {
  server::ArchiveRestoreOptions restore;  // Without a history, the cluster's newest is used.
  absl::Duration lag_max;                 // An archive that lacks changes must not have ended longer ago.
  absl::Duration wait;                    // An archive that is too far behind gets this time to catch up.
};

struct Verified {
  server::RestoredFromArchive restored;
  uint32_t hash = 0;
  int64_t cluster_revision = 0;
};

// Restores the newest state in $TMPDIR, and removes it again. Returns OK only if its hash is the cluster's at that
// revision. An interrupt ends the process.
absl::StatusOr<Verified> VerifyArchive(VerifyOptions options, Client& client);

}  // namespace keel::ctl
