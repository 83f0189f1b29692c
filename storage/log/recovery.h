#pragma once

// What the files of a log directory say, read at open. Rules: storage/README.md.

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "storage/disk.h"
#include "storage/log/raft_log.h"
#include "storage/log/segment.h"

namespace keel::storage {

struct RecoveredLog {
  SegmentList segments;  // Empty: there is no log yet.
  RaftLog::Recovered facts;
  uint64_t next_sequence = 1;
  std::vector<std::string> obsolete;  // Paths of segments that a reset or a truncation made void, oldest first.
  std::vector<std::string> spares;    // Paths of files ready for reuse.
  // Not OK: the reading stopped at this damage, and the other fields describe the log before it.
  absl::Status damage;
  std::vector<uint64_t> sequences;  // Every segment in the directory, ascending.
  std::string last_write;           // The bytes before the end of the last segment.
};

// Reads and checks the segments from `first_sequence` on, and leaves out a torn tail. Changes no segment, but removes
// unfinished spares. kFailedPrecondition as RaftLog::Open.
absl::StatusOr<RecoveredLog> RecoverLog(Disk& disk, const std::string& dir, uint64_t first_sequence = 0);

// Checks the file of a segment that is in use, up to the offset `end`. kDataLoss: it is damaged or missing.
absl::Status ScrubSegment(Disk& disk, const Segment& segment, uint64_t end, const ScrubPace& pace);

}  // namespace keel::storage
