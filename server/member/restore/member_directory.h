#pragma once

// Lets a restore take a stopped member's directory in the place of a backup: a data directory, a folder former-*, or
// the folder of a state alone, such as state/damaged-N. It changes none of those files.

#include <string>

#include "absl/status/statusor.h"
#include "server/member/restore/restore.h"

namespace keel::server {

struct MemberState {
  std::string dir;
  std::string generation;
  bool is_alone = false;  // The operator has named the state's own folder, which has no log.
  bool is_set_aside = false;
};
// Fails if `source` has no state, or if a member runs on it.
absl::StatusOr<MemberState> FindMemberState(const std::string& source);

// `options.file` is the directory. The state on disk lags behind the log, so the directory's own log is replayed too.
absl::StatusOr<Restored> RestoreMemberDirectory(RestoreOptions options);

}  // namespace keel::server
