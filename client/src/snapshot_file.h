#pragma once

// A file that a snapshot is received into.

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/sha256.h"

namespace keel::client {

// Written as "<path>.part", verified against the digest that ends it, synced, then renamed. Without Finish() nothing is
// left behind. A link stays, and what it leads to is replaced. What cannot be replaced, a pipe, a device or an open
// file such as /dev/stdout, is written to as the bytes come. Owned by one thread.
class SnapshotFile {
 public:
  explicit SnapshotFile(std::string path) : path_(std::move(path)) {}
  ~SnapshotFile();
  SnapshotFile(const SnapshotFile&) = delete;
  SnapshotFile& operator=(const SnapshotFile&) = delete;

  // Mode 0600: it holds everything the cluster knows. kInvalidArgument: nothing can be saved there.
  absl::Status Open();
  absl::Status Append(std::string_view bytes);
  // kDataLoss: the bytes are no whole snapshot.
  absl::Status Finish();
  // Like Finish(), but for an encrypted snapshot, whose digest the caller has verified.
  absl::Status Commit();
  uint64_t bytes() const { return bytes_; }

 private:
  absl::Status Fail(int error, std::string_view what, const std::string& path) const;
  // Puts the complete file into its place.
  absl::Status Rename();

  std::string path_;  // From Open() on without links at its end.
  std::string part_;  // Empty: written in place.
  int fd_ = -1;
  uint64_t bytes_ = 0;
  std::string tail_;  // The last bytes so far, which may be the digest.
  Sha256 digest_;     // Of everything before them.
};

}  // namespace keel::client
