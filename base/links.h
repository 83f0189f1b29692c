#pragma once

#include <optional>
#include <string>

namespace keel {

// The file that a user's path refers to when it is opened for writing.
struct FollowedPath {
  // The path with symbolic links in its last component resolved. The target need not exist. A rename must use this
  // path, or it would replace the link itself.
  std::string path;
  // True if the path refers to a file descriptor, as /dev/stdout and /proc/1/fd/2 do. Such a path can be opened, but
  // not replaced by a rename.
  bool is_open_file = false;
  // The open file's descriptor, if it belongs to this process.
  std::optional<int> descriptor = std::nullopt;
};

FollowedPath FollowLinks(const std::string& path);

}  // namespace keel
