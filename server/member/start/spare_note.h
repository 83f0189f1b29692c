#pragma once

// The folder of the notes (volume_note.h) may be on a late volume itself, or a mount may cover it. So a member keeps a
// spare copy of its note in another folder. The copy counts only if the first folder has since changed its volume, so
// that removing the note is still enough to give consent. The copy's first line has that folder's storage::VolumePlace.

#include <optional>
#include <string>
#include "absl/status/status.h"
#include "server/member/config.h"

namespace keel::server {

struct SpareNote {
  std::string path;
  std::string text;
};

// Call it after the note with this `text` has been written.
absl::Status WriteSpareNote(const Config& config, const std::string& text);

// Returns nullopt if there is no copy that counts.
std::optional<SpareNote> ReadSpareNote(const Config& config);

}  // namespace keel::server
