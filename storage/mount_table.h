#pragma once

#include <cstdint>
#include <iosfwd>
#include <optional>
#include <string>
#include <vector>

namespace keel::storage {

// Returns advice for the operator if /etc/fstab or a mount unit of systemd puts one of `dirs` on a volume that is not
// mounted.
std::optional<std::string> FindPendingMount(const std::vector<std::string>& dirs);

// Returns the absolute path with a final slash, without following links.
std::string AbsoluteDir(const std::string& dir);
// Returns the same after following all links, even one whose target is missing.
std::string RealDir(const std::string& dir);

struct VolumePlace {
  // The path within the file system that holds the directory. It stays the same for a replaced disk or in a sandbox,
  // and changes if a mount is missing. On the root file system it begins with "root:".
  std::string within;
  size_t point_size = 0;  // The length of the mount point's path.
  size_t mounts = 0;  // So many file systems are mounted at that point, one over the other. It is zero for the root.
  bool is_tmpfs = false;
  uint64_t file_system = 0;
  uint64_t inode = 0;  // It is zero if the directory does not exist.
};

// Returns where `dir` lies or would be created, or nullopt if the kernel does not tell.
std::optional<VolumePlace> FindVolumePlace(const std::string& dir);

// These compare the place at which a directory was `noted` with its present one.
bool LacksMount(const VolumePlace& noted, const VolumePlace& now);
bool HasMoved(const VolumePlace& noted, const VolumePlace& now);
// Returns true if the tmpfs of the `noted` place of `dir` is still mounted, and another mount hides it.
bool IsTmpfsCovered(const VolumePlace& noted, const std::string& dir);

// The text of a place is one line, without its end.
std::ostream& operator<<(std::ostream& text, const VolumePlace& place);
std::istream& operator>>(std::istream& text, VolumePlace& place);

}  // namespace keel::storage
