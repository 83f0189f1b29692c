#pragma once

// A member notes outside its data directory on which volume that lies. Without the note, a volume that is not mounted
// would look like a first start, and an old copy below its mount point like the member's data.
//
// The note is a file in $CACHE_DIRECTORY, which systemd provides, or else in /var/tmp/keel-UID. It has the directory's
// id, its count of starts, and `point_size` and `within` of its VolumePlace, separated by spaces.

#include <optional>
#include <string>
#include "storage/data_dir.h"

namespace keel::server {

// Writes the note for a member that has started, or removes it if `dir` depends on no mount. A failure is only logged.
void NoteVolume(const std::string& dir, const storage::MemberIdentity& identity);

// Returns advice for the operator if the noted volume is missing. `found` is the member that `dir` holds now, if any.
std::optional<std::string> FindMissingVolume(const std::string& dir,
                                             const std::optional<storage::MemberIdentity>& found);

}  // namespace keel::server
