#pragma once

// The second copy of a member's term and vote, and of how far its log has been synced. It lies outside the log's
// directory, so that it shows the loss of a log, of its newest segment or of its last writes. Format:
// storage/README.md.

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"
#include "raft/types.h"
#include "storage/disk.h"

namespace keel::storage {

// A place in the log's files. The end of a log only ever moves forward, also when entries are replaced.
struct LogPosition {
  uint64_t sequence = 0;
  uint64_t offset = 0;

  friend bool operator<(LogPosition a, LogPosition b) {
    return a.sequence != b.sequence ? a.sequence < b.sequence : a.offset < b.offset;
  }
};

struct VoteRecord {
  uint64_t start = 0;  // The number of the member's start that wrote the record.
  raft::Term term;
  raft::MemberId vote = raft::kNobody;
  LogPosition synced;  // The log was durable up to here before the record was written.
  raft::Index last;    // The log's last entry at `synced`.
};

std::string EncodeVoteRecord(const VoteRecord& record);
// Returns nullopt for damaged bytes.
std::optional<VoteRecord> DecodeVoteRecord(std::string_view bytes);

// Thread-compatible.
class VoteFile {
 public:
  // `disk` outlives the object. With an empty `path` there is no file, and nothing is read or written.
  VoteFile(Disk* disk, std::string path) : disk_(*disk), path_(std::move(path)) {}

  // Returns nullopt when the file is missing or damaged.
  absl::StatusOr<std::optional<VoteRecord>> Read() const;
  // The first record is durable on return, as is one with a new term, vote or segment. Any other goes to the system's
  // cache without a sync, and a power cut may take it back.
  absl::Status Write(const VoteRecord& record);

 private:
  Disk& disk_;
  const std::string path_;
  std::unique_ptr<DiskFile> file_;  // Null before the first write.
  VoteRecord durable_;
};

}  // namespace keel::storage
