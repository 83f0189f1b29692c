#pragma once

// A checkpoint of the state as the database file of etcd, in pieces (README.md).
//
//   auto database = EtcdDatabase::Open(checkpoint_dir);
//   while (*database->MeasureStep()) {}
//   for (std::string piece; !(piece = *database->Next(32 << 10)).empty();) Send(piece);

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "storage/snapshot/snapshot_stream.h"

namespace keel::storage {

// Reads the checkpoint twice and writes nothing; its memory does not grow with the number of keys. The file's length is
// a multiple of kSnapshotBlockBytes. Owned by one thread; no calls after an error.
class EtcdDatabase : public SnapshotReader {
 public:
  // Nobody changes `dir` while the result lives. kFailedPrecondition: the state is of a newer format. kDataLoss, here
  // and later: it is damaged.
  static absl::StatusOr<std::unique_ptr<EtcdDatabase>> Open(const std::string& dir);

  // Reads a few megabytes of the first pass, which finds the file's length. True: more to do. Next() and total_bytes()
  // require that it has returned false.
  virtual absl::StatusOr<bool> MeasureStep() = 0;
};

}  // namespace keel::storage
