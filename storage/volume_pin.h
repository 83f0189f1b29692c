#pragma once

#include <initializer_list>
#include <memory>
#include <string>
#include <utility>
#include <vector>
#include "absl/status/statusor.h"
#include "storage/disk.h"

namespace keel::storage {

// Remembers which directories a member uses. Files are created and removed by name, so without it a member
// would write over the files of a volume that is mounted after its start. Thread-safe.
class VolumePin {
 public:
  // Pins `data_dir` and its `folders` for as long as the result lives.
  static absl::StatusOr<std::unique_ptr<VolumePin>> Take(const std::string& data_dir,
                                                         std::initializer_list<const char*> folders);
  ~VolumePin();
  VolumePin(const VolumePin&) = delete;
  VolumePin& operator=(const VolumePin&) = delete;

  // Returns kUnavailable if `path` is in a pinned data directory of which a part has been exchanged. Call it before a
  // file is changed by name. A part that is merely gone passes, because the member may hold the last copy of its data.
  // A file of the state does not depend on the log's directory.
  static absl::Status Check(const std::string& path);
  // Returns true if the pinned `folder` still exists, but its name leads elsewhere or nowhere.
  bool IsHidden(const std::string& folder) const;
  // Opens a file to overwrite it in place, unless Check() fails.
  static absl::StatusOr<std::unique_ptr<DiskFile>> OpenOrCreate(const std::string& path);

 private:
  explicit VolumePin(std::string prefix) : prefix_(std::move(prefix)) {}

  const std::string prefix_;                        // The data directory, with a slash.
  std::vector<std::pair<std::string, int>> parts_;  // Each directory's path and descriptor.
};

}  // namespace keel::storage
