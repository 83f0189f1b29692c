#pragma once

#include <optional>
#include <string>
#include <vector>

namespace keel::server {

// Returns advice for the operator if /etc/fstab or a mount unit of systemd puts one of `dirs` on a volume that is not
// mounted.
std::optional<std::string> FindPendingMount(const std::vector<std::string>& dirs);

struct VolumePlace {
  std::string named;  // The absolute path, without following links.
  // The path within the file system that holds the directory. It stays the same for a replaced disk or in a sandbox,
  // and changes if a mount is missing. On the root file system it begins with "root:".
  std::string within;
  size_t point_size = 0;          // The length of the mount point's path.
  bool depends_on_mount = false;  // A tmpfs does not count, because it brings no data when it is mounted.
};

// Returns where `dir` lies or would be created, or nullopt if the kernel does not tell.
std::optional<VolumePlace> FindVolumePlace(const std::string& dir);

}  // namespace keel::server
