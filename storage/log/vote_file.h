#pragma once

// Stores a second copy of the term and vote, and the log's last synced position. The file is outside the log directory,
// so recovery can detect a lost log, segment or tail. storage/README.md has the format.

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

// A segment number and a byte offset in it. The log's end position only grows, even when entries are overwritten.
struct LogPosition {
  uint64_t sequence = 0;
  uint64_t offset = 0;

  friend bool operator<(LogPosition a, LogPosition b) {
    return a.sequence != b.sequence ? a.sequence < b.sequence : a.offset < b.offset;
  }
};

struct VoteRecord {
  uint64_t start = 0;  // The member's start count when it wrote the record.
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
  // Writes the record, and syncs it if it is the first or has a new term, vote or segment. Other records may be lost in
  // a power cut.
  absl::Status Write(const VoteRecord& record);

 private:
  Disk& disk_;
  const std::string path_;
  std::unique_ptr<DiskFile> file_;  // Null before the first write.
  VoteRecord durable_;
};

}  // namespace keel::storage
