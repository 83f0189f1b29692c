#pragma once

#include <cstdint>
#include <functional>
#include <limits>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "base/clock.h"
#include "proto/joining.pb.h"
#include "server/upkeep/archive/age/keys.h"
#include "storage/disk.h"

namespace keel::server::archive {

// The spool is the subdirectory of the data directory in which finished files wait to be archived.
inline constexpr char kSpoolName[] = "archive";

struct ArchiverOptions {
  // Exactly one of `dir` and `command` must be set.
  std::string dir;  // A directory, or s3://BUCKET/PREFIX.
  std::string command;
  absl::Duration command_timeout = absl::Minutes(5);  // The timeout grows by a second for each MiB of the file.

  absl::Duration interval = absl::Seconds(10);  // The longest time between two pieces.
  absl::Duration base_interval = absl::Hours(24);
  absl::Duration retention = absl::Hours(24 * 7);  // Zero keeps everything. It is ignored with `command`.
  bool base_at_start = false;
  uint64_t kept_index = UINT64_MAX;  // The member has given up the later entries, also if it has archived them.
  // While nothing is applied, pieces and bases are written less often. This is for an archive that charges for them.
  bool is_quiet_when_idle = false;
  std::vector<age::Recipient> recipients;  // If there are any, files are encrypted before they reach a disk.

  uint64_t piece_bytes = 16u << 20;            // A file of entries (piece) is finished early at this size.
  uint64_t backlog_bytes = uint64_t{1} << 30;  // The most bytes of pieces that may wait in the spool.
  uint64_t log_hold_bytes = 256u << 20;  // The most Raft log bytes kept from truncation while they await archiving.

  uint64_t cluster_id = 0;
  uint64_t directory_id = 0;
  uint64_t process = 0;        // It is random for each start.
  uint32_t founding_flag = 0;  // As in FileHeader.
  std::string member_name;
  std::string data_dir;
  std::string scratch_dir;  // Holds checkpoints. It is on the state's file system, and is emptied at start.

  // Returns the bytes that the member's disk can take before writes are refused.
  std::function<uint64_t()> disk_room = [] { return std::numeric_limits<uint64_t>::max(); };
  // Returns a RetentionRule::may_remove. Both may be null.
  std::function<std::function<bool()>()> guard_retention;
  std::function<joining::Ancestry()> ancestry = [] { return joining::Ancestry(); };
  // Returns an entry after which the log has no client's write. It may be null.
  std::function<uint64_t()> last_write;
  // Asks for a read index. `done` is called once, with true when all that was committed before the call is applied.
  std::function<void(std::function<void(bool ok)> done)> read_index;

  const Clock* clock = &Clock::Real();
  std::function<absl::Time()> time_of_day;  // Null selects the machine's wall clock.
  storage::Disk* disk = &storage::Disk::Real();

  std::string spool_dir() const { return data_dir + "/" + kSpoolName; }
};

}  // namespace keel::server::archive
