#pragma once

// Streams a checkpoint of the state as etcd's database file (README.md).
//
//   auto database = EtcdDatabase::Open(checkpoint_dir);
//   while (*database->MeasureStep()) {}
//   for (std::string piece; !(piece = *database->Next(32 << 10)).empty();) Send(piece);

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "storage/snapshot/snapshot_stream.h"
#include "storage/state/hidden_prefixes.h"

namespace keel::storage {

// Reads the checkpoint twice and writes nothing; its memory does not grow with the number of keys. The file's length is
// a multiple of kSnapshotBlockBytes. Owned by one thread; no calls after an error.
class EtcdDatabase : public SnapshotReader {
 public:
  // Nobody may change `dir` while the result lives. Returns kFailedPrecondition for a newer format. All methods return
  // kDataLoss for a damaged state. The compaction of `hidden` does not shorten the history of other keys.
  static absl::StatusOr<std::unique_ptr<EtcdDatabase>> Open(const std::string& dir, const HiddenPrefixes& hidden = {});

  // Advances the first pass, which computes the file's length, by a few megabytes. Call it until it returns false
  // before using Next() or total_bytes().
  virtual absl::StatusOr<bool> MeasureStep() = 0;
};

}  // namespace keel::storage
