#pragma once

// A drill only reads --data-dir, and runs on a copy of its own in the CacheFolder(). So it cannot harm the original,
// whichever directory the operator has named.

#include <memory>
#include <string>
#include "absl/status/statusor.h"
#include "server/member/config.h"
#include "storage/data_dir.h"

namespace keel::server {

// Owns the copy, and removes it when it is destroyed.
class DrillCopy {
 public:
  // Copies the member in --data-dir, and removes the copies that killed drills have left. Fails if a member runs on
  // these files, or if there is too little free space.
  static absl::StatusOr<std::unique_ptr<DrillCopy>> Make(Config config);
  ~DrillCopy();
  DrillCopy(const DrillCopy&) = delete;
  DrillCopy& operator=(const DrillCopy&) = delete;

  // The path is the same at each start with the same flags, because the token for a damaged copy depends on it.
  std::string data_dir() const { return folder_->path() + "/data"; }

 private:
  explicit DrillCopy(std::unique_ptr<storage::DataDir> folder) : folder_(std::move(folder)) {}

  const std::unique_ptr<storage::DataDir> folder_;  // Its lock lasts through the member's restarts within the process.
};

}  // namespace keel::server
