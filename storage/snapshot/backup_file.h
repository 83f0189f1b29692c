#pragma once

// A backup in a file: a database image, whose length is a multiple of 512, and then its SHA-256. So etcd's tools know
// it; ours has a snapshot stream for an image, etcd's a bbolt database.

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/sha256.h"
#include "storage/snapshot/snapshot_stream.h"

namespace keel::storage {

// kInvalidArgument: the file is encrypted, compressed or in an archive; the message names what unpacks it.
absl::Status CheckUnpacked(std::string_view file);

// The image in `file`, its digest checked and cut off. `skip_hash_check`: taken as it is, with or without a digest.
//   kInvalidArgument  there is no digest, or as CheckUnpacked()
//   kDataLoss         it does not fit, or the file is cut short; the message says where a snapshot stream is damaged
absl::StatusOr<std::string_view> BackupImage(std::string_view file, bool skip_hash_check);

// Whether an image is a snapshot stream of ours, by its first bytes.
bool IsSnapshotStream(std::string_view image);

// Writes the files of a snapshot stream into the new directory `dir`; verified as SnapshotWriter does. Nothing is left
// there on error.
absl::Status UnpackSnapshot(std::string_view image, const std::string& dir);

// Does the work of BackupImage() and UnpackSnapshot() in one pass, for a backup that arrives in chunks. Without a
// successful Finish(), the destructor removes `dir`. Owned by one thread.
class BackupUnpacker {
 public:
  explicit BackupUnpacker(std::string dir) : dir_(std::move(dir)) {}

  absl::Status Append(std::string_view bytes);
  absl::Status Finish(bool skip_hash_check);

 private:
  const std::string dir_;
  std::unique_ptr<SnapshotWriter> writer_;
  std::string tail_;  // The bytes after the last whole block. At the end they are the digest.
  Sha256 digest_;
};

}  // namespace keel::storage
