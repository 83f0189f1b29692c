#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include "absl/status/statusor.h"

namespace keel::storage {

// Ties a log's directory to one data directory. Segments do not say whose they are, and the log may be on a volume of
// its own. So a member could be given another member's volume, and a copied link could lead to the original's log.
class LogClaim {
 public:
  // Locks `dir` for as long as the claim lives, and changes nothing.
  //   kFailedPrecondition  another process uses the log.
  //   kUnavailable         the log is marked as that of another data directory.
  static absl::StatusOr<std::unique_ptr<LogClaim>> Take(const std::string& dir, uint64_t directory_id);
  ~LogClaim();
  LogClaim(const LogClaim&) = delete;
  LogClaim& operator=(const LogClaim&) = delete;

  // Marks the log in `dir` with an empty file, and removes the marks of logs that were there before.
  static absl::Status Mark(const std::string& dir, uint64_t directory_id);
  static bool IsMarked(const std::string& dir, uint64_t directory_id);

 private:
  explicit LogClaim(int fd) : fd_(fd) {}

  const int fd_;
};

}  // namespace keel::storage
