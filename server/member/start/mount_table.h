#pragma once

#include <optional>
#include <string>

namespace keel::server {

// Returns advice for the operator if `dir` belongs on a volume that is not mounted. The evidence is /etc/fstab, a mount
// unit of systemd, or a note of NoteVolume().
std::optional<std::string> FindPendingMount(const std::string& dir);

// Records whether `dir` is on a volume of its own. The note is a file in $CACHE_DIRECTORY, which systemd provides, so
// it can be read without that volume. Nothing is recorded if the variable is not set.
void NoteVolume(const std::string& dir);

}  // namespace keel::server
