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
  // Unset for a job that only holds messages back until earlier appends are durable.
  std::optional<AppendTicket> ticket;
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
  size_t jobs = 0;                     // The number of completed jobs.
  std::vector<Message> messages;       // These messages may be sent now.
  std::optional<AppendTicket> ticket;  // Identifies the newest durable append, for Inbox::appended.
  std::optional<Event> event;          // The result of a truncation or reset, for Inbox::events.
};

// Runs the first job. Consecutive appends at the front share one write and one sync. REQUIRES: !jobs.empty().
absl::StatusOr<LogResult> RunLogJobs(std::span<LogJob> jobs, StableStore* store);

// Appends `later` to `batch`. Entries that `later` replaces are never written.
void MergeInto(StableBatch* batch, StableBatch later);

// Removes each acknowledgement that is implied by a later one to the same member in the same term.
void KeepNewestAcks(std::vector<Message>* messages);

// Entries to execute, or a snapshot to install.
using ApplyJob = std::variant<ApplyWork, SnapshotMeta>;

struct ApplyLimits {
  size_t batch_bytes_max = 0;
  size_t batch_entries_max = 0;
};

struct ApplyProgress {
  size_t jobs = 0;             // The number of completed jobs. The next job may be partly done.
  Index applied;               // The state machine's new applied index.
  std::optional<Event> event;  // Set after a snapshot install. The caller then reports it instead of `applied`.
};

// Installs a snapshot if that is the first job, and otherwise applies one batch of entries. REQUIRES: !jobs.empty().
absl::StatusOr<ApplyProgress> RunApplyJobs(std::span<ApplyJob> jobs, const ApplyLimits& limits,
                                           const StableStore& store, StateMachine* state_machine);

// Reads from disk the entries that a follower needs and that are no longer cached.
absl::StatusOr<Fetched> RunFetch(const FetchWork& work, const StableStore& store);

}  // namespace keel::raft
