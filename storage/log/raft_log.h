#pragma once

// The Raft log on disk: append-only segment files with a checksum chained through their records.
// Format and recovery rules: storage/README.md. Thread contract: raft/stable_store.h.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "raft/core.h"
#include "raft/stable_store.h"
#include "storage/disk.h"

namespace keel::storage {

// Who fills and recycles spare segments. By the caller everything happens within the calls of the log, in one thread
// and so in one order: what a simulation needs.
enum class SpareWork { kInBackground, kByCaller };

struct LogDamage {
  enum class Loss {
    kNothing,  // The state holds every entry of the damaged segments.
    kEntries,  // Entries that the member has acknowledged may be gone.
    kVote,     // So may its last term and vote, since the vote file is missing, damaged or out of date too.
  };
  Loss loss = Loss::kEntries;
  std::string what;  // Names the file, the offset and the doubtful entries.
};

struct RaftLogOptions {
  std::string dir;  // Created when missing.
  uint64_t segment_bytes = 64u << 20;
  // Of a segment made when no spare is ready, the very first one included: it is filled while an append waits.
  uint64_t hasty_segment_bytes = 4u << 20;
  int spare_segments = 1;  // Filled files kept ready, so that a sync changes no file metadata.
  SpareWork spare_work = SpareWork::kInBackground;
  // Durations and bytes of writes, for metrics; may be null. Must outlive the log.
  class RaftLogObserver* observer = nullptr;
  // Where the files are; null: the machine's own disk. Must outlive the log.
  class Disk* disk = nullptr;

  // The place of the vote file (vote_file.h), outside `dir`. Empty: there is none.
  std::string vote_path;
  // How often the member has started before. From the second start on, a missing log is damage.
  uint64_t starts = 0;
  // The position of the state. A log that begins after it counts as damaged.
  std::optional<raft::EntryId> applied;
  // Open() calls this when it finds damage, before it changes a segment, and returns its error. After OK, the damaged
  // segments are set aside, and the log holds what could be saved; HardState::abstains says whether that may be too
  // little. Null: damage is an error. REQUIRES: `applied`.
  std::function<absl::Status(const LogDamage&)> on_damage;
  // These entries follow `applied`. They go into the new log if they reach further than the damaged one can be read.
  std::vector<raft::Entry> salvaged;
};

class RaftLogObserver {
 public:
  virtual ~RaftLogObserver() = default;
  // Bytes were written, which took `wrote`, and were durable after `synced`, which counts from the same moment.
  virtual void OnSync(absl::Duration wrote, absl::Duration synced, size_t bytes) = 0;
};

class RaftLog : public raft::StableStore {
 public:
  // What recovery found.
  struct Recovered {
    raft::HardState hard_state;
    raft::EntryId start;  // The log begins after it; {0, 0} for a new one.
    std::vector<raft::TermRun> term_runs;
    std::vector<raft::MembershipRecord> memberships;  // Its membership entries, ascending.
    raft::Index last;
    uint64_t torn_bytes = 0;  // Bytes of an unfinished last write that were cut off.

    // The term of the entry `index`; nullopt when the log does not hold it. The position it starts after counts.
    std::optional<raft::Term> TermAt(raft::Index index) const;
  };

  // Opens or creates; cuts a torn tail. kDataLoss: damage, unless `on_damage` accepts it; the message names file and
  // offset. kFailedPrecondition: the format is newer. (A second process is kept out by DataDir's lock.)
  static absl::StatusOr<std::unique_ptr<RaftLog>> Open(const RaftLogOptions& options);
  // Removes the log in `dir`, but not the directory, which may be a file system of its own. A crash in between leaves
  // the older part of the log. REQUIRES: it is not open.
  static absl::Status Remove(const std::string& dir);
  ~RaftLog() override = default;

  virtual const Recovered& recovered() const = 0;
  virtual raft::Index first_index() const = 0;
  virtual raft::Index last_index() const = 0;

  // Reads every record from the device and checks it. kDataLoss: damage. Thread-safe, may overlap everything.
  virtual absl::Status Scrub(const ScrubPace& pace) const = 0;
  // Returns kDataLoss if a segment is no longer in its place, or an older copy has been written over it. That does not
  // count as damage(). Thread-safe.
  virtual absl::Status CheckFilesExist() const = 0;
  // Returns false if the segment that takes the appends has been deleted, replaced or cut. Such a file still takes
  // writes and syncs, but the next start would not find them. Thread-safe.
  virtual bool KeepsAppends() const = 0;
  // Returns true if a segment has been deleted or cut, and not merely moved or hidden by a mount. Thread-safe.
  virtual bool IsErased() const = 0;
  // The first damage that Read() or Scrub() has met, or OK. Thread-safe.
  virtual absl::Status damage() const = 0;
};

}  // namespace keel::storage
