#pragma once

#include <optional>
#include <string>

namespace keel::server {

// Returns a mount point at or above `dir` that /etc/fstab or a systemd unit names, and on which nothing is mounted.
std::optional<std::string> FindPendingMount(const std::string& dir);

}  // namespace keel::server
