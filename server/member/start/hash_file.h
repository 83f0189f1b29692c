#pragma once

// Older copies of a cluster's directories can use a term a second time. A backup of one side then seems to lead up to a
// log of the other, and only the running hash shows that it does not. So the file HASHES (storage/README.md) keeps that
// hash for recent entries. It lies in the log's directory, which may outlast the rest of the member's data.

#include <cstdint>
#include <memory>
#include <string>
#include <vector>
#include "absl/status/status.h"
#include "raft/entry.h"
#include "storage/disk.h"
#include "storage/encryption/keyring.h"

namespace keel::server {

inline constexpr char kHashFileName[] = "HASHES";

struct NotedHash {
  raft::EntryId entry;
  std::string digest;
  const storage::MasterKey* key = nullptr;  // It is null for a plain log.

  // Returns true if the member's state had this running hash after `entry`.
  bool Matches(uint64_t hash) const;
};

// Returns the records by descending index, without those that are damaged or of an unknown key. `keys` outlives them.
std::vector<NotedHash> ReadHashFile(const std::string& log_dir, const storage::Keyring& keys);

// It never syncs, because a restore reports that a hash is missing. Not thread-safe.
class HashFileWriter {
 public:
  explicit HashFileWriter(const std::string& log_dir) : path_(log_dir + "/" + kHashFileName) {}

  absl::Status Note(raft::EntryId entry, uint64_t hash);

 private:
  const std::string path_;
  std::unique_ptr<storage::DiskFile> file_;
};

}  // namespace keel::server
