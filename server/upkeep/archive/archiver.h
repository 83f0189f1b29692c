#pragma once

// Continuous archiving of one member. README.md in this folder describes the design.
//
//   auto archiver = Archiver::Create(options, store, log, applier);
//   auto node = raft::Node::Start(..., archiver.get(), ...);  // In the place of the applier.
//   archiver->Start();

#include <cstdint>
#include <memory>

#include "absl/time/time.h"
#include "raft/state_machine.h"
#include "server/upkeep/archive/format.h"
#include "server/upkeep/archive/options.h"
#include "storage/log/raft_log.h"
#include "storage/state/state_store.h"

namespace keel::server::archive {

// Returns the store's applied position. REQUIRES: no batch is being applied.
Position PositionOf(const storage::StateStore& store);

struct ArchiveStats {
  // The age of the oldest applied change that cannot be restored from the archive yet, or zero if all can.
  absl::Duration lag;
  absl::Duration lag_limit;  // A greater lag is logged as an error.
  uint64_t failures = 0;
  absl::Time last_base;  // When the archive's newest base was taken, or the epoch if it has none.
  uint64_t backlog_bytes = 0;
  absl::Time first_base;    // When the archive's oldest base was taken, or the epoch if that is not known.
  bool is_failing = false;  // The last attempt at a base or at retention has failed, which the lag does not show.
  bool is_contested = false;
};

// Wraps the member's state machine. Records when entries are applied, and keeps them in the Raft log until they are
// copied to a piece. Apply never waits for archiving and never fails because of it. Thread-safe.
class Archiver : public raft::StateMachine {
 public:
  // Must be called before anything is applied. The pointers must outlive the archiver.
  static std::unique_ptr<Archiver> Create(ArchiverOptions options, storage::StateStore* store,
                                          const storage::RaftLog* log, raft::StateMachine* state_machine);

  // Starts the background jobs. ArchiverOptions::read_index is never called before this.
  virtual void Start() = 0;
  // Poll() runs one round of the background jobs, for callers that do not use Start().
  virtual void Poll() = 0;
  // Must be called after the node has stopped. It seals the remaining entries and gives the archive five seconds to
  // take them; the rest waits in the spool for the next start. A thread that hangs in the archive's file system is
  // abandoned. Idempotent.
  virtual void Stop() = 0;

  virtual ArchiveStats stats() const = 0;
};

}  // namespace keel::server::archive
