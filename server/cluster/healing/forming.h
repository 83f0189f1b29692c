#pragma once

// With --join, the empty members agree on the one that forms the cluster (server/cluster/joining). These rules say
// whether it may then begin, empty or from --restore-from, without passing over writes. They do no I/O.

#include <cstdint>
#include <optional>
#include <string>
#include "proto/joining.pb.h"
#include "server/cluster/healing/standing.h"

namespace keel::server {

inline constexpr char kNotRestored[] = "the member has not loaded the data of --restore-from";

// What the forming member has found after that agreement.
struct FirstData {
  std::string archive_dir;
  std::string restore_from;
  // Without `restore_from`, these say whether `archive_dir` has files, or why it cannot be listed.
  bool has_archived_files = false;
  std::string archive_error = {};
  // These two are set with `restore_from` or --form-empty.
  joining::RestoreSource source = {};
  // The highest revision in `archive_dir`. It is zero if that cannot be read, which may be why a backup is restored.
  int64_t archived_revision = 0;
  bool repeats_restore = false;  // --repeat-restore
};

// Returns why the member must wait, or nullopt. The text may name files. `forms_empty` is as in StartFlags.
std::optional<std::string> WhyNotBegin(const joining::Standing& own, const FirstData& data, bool forms_empty,
                                       const Survey& others);

// Returns a further reason to wait, if a member has served with this very source, or with --form-empty.
// The text names no files.
std::optional<std::string> FindLeftoverRestore(const joining::Standing& own, const FirstData& data,
                                               const Survey& others);

// Returns the highest revision in those archives of the members that are not being restored.
int64_t RevisionLeftInArchives(const FirstData& data, const Survey& others);

}  // namespace keel::server
