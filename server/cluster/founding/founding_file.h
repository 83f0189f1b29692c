#pragma once

// Reads and writes a data directory's FOUNDING file: a CRC-32C in eight hexadecimal digits, then a founding::Record.
// The state store also holds the cluster's random id, so a lost copy can be restored from the other.

#include <cstdint>
#include <optional>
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
  // Returns the identity that Open() would find, or nullopt if the directory is not admitted. It changes nothing.
  // `store` is null if the state does not open.
  static absl::StatusOr<std::optional<uint64_t>> ReadId(storage::Disk* disk, const std::string& data_dir,
                                                        const storage::StateStore* store,
                                                        const raft::InitialState& log);

  // Reads the file, and repairs it or the state store after a crash or corruption. `log` is the recovered Raft log.
  // Returns kFailedPrecondition if the file and the store belong to different clusters.
  static absl::StatusOr<FoundingFile> Open(storage::Disk* disk, std::string data_dir, storage::StateStore* store,
                                           const raft::InitialState& log);

  const founding::Record& record() const { return record_; }
  // Returns the cluster's random id, or zero if this data directory has not been admitted yet.
  uint64_t id() const { return record_.admitted() ? record_.charter().id() : 0; }
  // Fills in the fields of `options` that depend on the log and the state, and returns the result.
  FounderOptions Complete(FounderOptions options) const;

  // Makes `record` durable if it has changed. Once the directory is admitted, also writes the cluster's id to the state
  // store. Neither Save() nor FoundAlone() may run while entries are being applied.
  absl::Status Save(const founding::Record& record);
  // Forms a new single-member cluster, with a new random id, from this member's current state.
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
