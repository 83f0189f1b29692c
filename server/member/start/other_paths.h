#pragma once

// A note (volume_note.h) belongs to one path, so a wrong --data-dir has none, or an old one. These functions look at
// the notes of the other paths that have run at the member's peer URLs. A file in the CacheFolder() names the last
// eight.

#include <cstdint>
#include <optional>
#include <string>
#include "server/member/config.h"
#include "server/member/start/volume_note.h"
#include "storage/data_dir.h"

namespace keel::server {

// Adds the member's note to that file. A failure stops nothing.
void NotePath(const Config& config, uint64_t directory_id);

// Returns the directory that the member's note was about, if that file names the note but the note is gone, or else
// zero. A new host or an older copy of the machine has both or neither, so the operator has removed it.
uint64_t DirectoryOfRemovedNote(const Config& config);

// Returns the value of VolumeNote::predecessor_id for this start.
uint64_t FindPredecessor(const Config& config, const storage::MemberIdentity& identity);

// Returns the member's own note, or a later one of a copy of the directory, or of a restore that has taken its place.
std::optional<VolumeNote> ReadLastNoteOf(const Config& config, uint64_t directory_id);

// Returns advice for the operator if the directory of that `last` note has gone on from the found one, and is still
// there under another path.
std::optional<std::string> FindLaterPath(const Config& config, const VolumeNote& last, const FoundOnVolumes& found,
                                         bool has_missed_start);

// Returns the note of the path that has served last at the member's peer URLs. Returns nullopt if the operator has
// removed the member's own note.
std::optional<VolumeNote> ReadLastServedNote(const Config& config);

// Returns the path of a directory with writes that has served since this one, and is still there. That directory may be
// of an unrelated cluster. `directory_id` is zero for an empty directory.
std::optional<std::string> FindPassedOverPath(const Config& config, uint64_t directory_id);

// Returns the note of a member that has replaced this one at its peer URLs, has applied more than it ever has, and is
// still there under another path.
std::optional<VolumeNote> FindSuccessorPath(const Config& config, const joining::Standing& own);

// Returns the highest revision that has been served at the member's peer URLs after a rollback, or zero.
int64_t HighestNotedRevision(const Config& config);

}  // namespace keel::server
