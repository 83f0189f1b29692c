#pragma once

// The file FOUNDING of a data directory: the CRC-32C of the rest as eight hexadecimal digits, then a founding::Record.
// The state holds a second copy of the founding's identity, and each copy restores the other.

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "proto/founding.pb.h"
#include "raft/core.h"
#include "server/cluster/founding/founder.h"
#include "storage/disk.h"
#include "storage/state/state_store.h"

namespace keel::server {

// Not thread-safe. `disk` and `store` outlive it.
class FoundingFile {
 public:
  static absl::Status Remove(storage::Disk* disk, const std::string& data_dir);

  // Reads the file, and completes what a crash or damage has left unfinished. `log` is the recovered log.
  // kFailedPrecondition: the file and the state belong to different foundings.
  static absl::StatusOr<FoundingFile> Open(storage::Disk* disk, std::string data_dir, storage::StateStore* store,
                                           const raft::InitialState& log);

  const founding::Record& record() const { return record_; }
  // Returns the founding's identity, or zero while the directory is not admitted.
  uint64_t id() const { return record_.admitted() ? record_.charter().id() : 0; }
  // Returns `options` with the fields that log and state determine.
  FounderOptions Complete(FounderOptions options) const;

  // Makes `record` durable if it has changed. An admission is also written to the state.
  // REQUIRES for both: nothing is being applied.
  absl::Status Save(const founding::Record& record);
  // Starts a new founding of this member alone, from its present state.
  absl::Status FoundAlone(uint64_t member_id, uint64_t directory_id, uint64_t seed);

 private:
  FoundingFile(storage::Disk* disk, std::string data_dir, storage::StateStore* store);

  absl::Status Read();
  absl::Status UpdateState();

  storage::Disk* disk_;
  std::string data_dir_;
  storage::StateStore* store_;
  founding::Record record_;
  bool has_entries_ = false;
};

}  // namespace keel::server
