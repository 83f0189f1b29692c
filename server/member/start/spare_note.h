#pragma once

// The folder of the notes (volume_note.h) may be on a late volume itself, or a mount may cover it. So a member keeps a
// spare copy of its note in another folder. The copy counts only if the first folder has since changed its volume, so
// that removing the note is still enough to give consent. The copy's first line has the storage::VolumePlace in which
// the note was last written.

#include <optional>
#include <string>
#include "absl/status/status.h"
#include "server/member/config.h"

namespace keel::server {

struct SpareNote {
  std::string path;
  std::string text;
};

// Writes the note of this `name`, and then its copy. Returns only the note's error.
absl::Status WriteNoteAndSpare(const Config& config, const std::string& name, const std::string& text);

// Returns nullopt if there is no copy that counts.
std::optional<SpareNote> ReadSpareNote(const Config& config);

}  // namespace keel::server
