#pragma once

#include <cstdint>
#include <functional>
#include <limits>
#include <string>

#include "absl/time/time.h"
#include "base/clock.h"
#include "storage/disk.h"

namespace keel::server::archive {

// Where finished files wait for the archive, below the data directory.
inline constexpr char kSpoolName[] = "archive";

struct ArchiverOptions {
  // The archive: one of the two.
  std::string dir;
  std::string command;
  absl::Duration command_timeout = absl::Minutes(5);  // And a second for each MiB of the file.

  absl::Duration interval = absl::Seconds(10);  // Between two pieces, at most.
  absl::Duration base_interval = absl::Hours(24);
  absl::Duration retention = absl::Hours(24 * 7);  // Of a directory; zero: nothing is removed.
  bool base_at_start = false;

  uint64_t piece_bytes = 16u << 20;            // A piece is sealed early when it has so many.
  uint64_t backlog_bytes = uint64_t{1} << 30;  // Of pieces that wait in the spool.
  uint64_t log_hold_bytes = 256u << 20;        // Of the Raft log that is kept because no piece has it yet.

  uint64_t cluster_id = 0;
  uint64_t directory_id = 0;
  std::string member_name;
  std::string data_dir;
  std::string scratch_dir;  // For checkpoints; on the file system of the state, emptied at start.

  // Bytes that the member's disk takes before writes are refused.
  std::function<uint64_t()> disk_room = [] { return std::numeric_limits<uint64_t>::max(); };
  // Asks for a read point. `done` is called once, with true when all that was committed before the call is applied.
  std::function<void(std::function<void(bool ok)> done)> read_index;

  const Clock* clock = &Clock::Real();
  std::function<absl::Time()> time_of_day;  // Null: the machine's.
  storage::Disk* disk = &storage::Disk::Real();

  std::string spool_dir() const { return data_dir + "/" + kSpoolName; }
};

}  // namespace keel::server::archive
