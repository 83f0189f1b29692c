#pragma once

// The jobs that raft::Driver hands out, and the functions that run them on the calling thread. A member calls the
// functions from its threads; simulation calls them from events.

#include <cstddef>
#include <optional>
#include <span>
#include <variant>
#include <vector>

#include "absl/status/statusor.h"
#include "raft/inbox.h"
#include "raft/ready.h"
#include "raft/stable_store.h"
#include "raft/state_machine.h"

namespace keel::raft {

struct LogAppend {
  std::optional<AppendTicket> ticket;  // Unset: only messages that must not overtake the appends before them.
  StableBatch batch;
  std::vector<Message> after;
};
struct LogTruncate {
  Index through;
};
struct LogReset {
  SnapshotMeta meta;
};
using LogJob = std::variant<LogAppend, LogTruncate, LogReset>;

struct LogResult {
  size_t jobs = 0;                     // How many have completed.
  std::vector<Message> messages;       // May be sent now.
  std::optional<AppendTicket> ticket;  // For Inbox::appended.
  std::optional<Event> event;          // For Inbox::events. Unset: the jobs were appends.
};

// Runs the first job; appends at the front share one write and one sync. REQUIRES: !jobs.empty().
absl::StatusOr<LogResult> RunLogJobs(std::span<LogJob> jobs, StableStore* store);

// Appends `later` to `batch`. Entries that `later` replaces are never written.
void MergeInto(StableBatch* batch, StableBatch later);

// Removes acknowledgements that a later one in `messages`, to the same member in the same term, covers.
void KeepNewestAcks(std::vector<Message>* messages);

// Entries to execute, or a snapshot to install.
using ApplyJob = std::variant<ApplyWork, SnapshotMeta>;

struct ApplyLimits {
  size_t batch_bytes_max = 0;
  size_t batch_entries_max = 0;
};

struct ApplyProgress {
  size_t jobs = 0;             // How many have completed. The next job may have been shortened.
  Index applied;               // Where the state machine stands now.
  std::optional<Event> event;  // For Inbox::events. Unset: `applied` is for Inbox::applied.
};

// Installs the snapshot at the front, or executes one group of entries. REQUIRES: !jobs.empty().
absl::StatusOr<ApplyProgress> RunApplyJobs(std::span<ApplyJob> jobs, const ApplyLimits& limits,
                                           const StableStore& store, StateMachine* state_machine);

// Reads entries that have left memory, for a follower.
absl::StatusOr<Fetched> RunFetch(const FetchWork& work, const StableStore& store);

}  // namespace keel::raft
