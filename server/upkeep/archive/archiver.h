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

// REQUIRES: no batch is being applied.
Position PositionOf(const storage::StateStore& store);

struct ArchiveStats {
  // The age of the oldest applied change that cannot be restored from the archive yet; zero: there is none.
  absl::Duration lag;
  absl::Duration lag_limit;  // A greater lag is logged as an error.
  uint64_t failures = 0;
  absl::Time last_base;  // When the newest base in the archive was taken; the epoch: there is none.
  uint64_t backlog_bytes = 0;
};

// The member's state machine with two additions: it notes when entries are applied, and keeps the log from being
// truncated before they are in a piece. Neither waits for a disk, and no failure of archiving reaches the member.
// Thread-safe.
class Archiver : public raft::StateMachine {
 public:
  // Before anything is applied. What is borrowed outlives the archiver.
  static std::unique_ptr<Archiver> Create(ArchiverOptions options, storage::StateStore* store,
                                          const storage::RaftLog* log, raft::StateMachine* state_machine);

  // Starts the threads; `read_index` is not called before.
  virtual void Start() = 0;
  // Without Start(): one round of what the threads would do.
  virtual void Poll() = 0;
  // After the node has stopped. Seals what is left and gives the archive five seconds to take it; the rest waits in
  // the spool for the next start. Idempotent. A thread that hangs in the archive's file system is left behind.
  virtual void Stop() = 0;

  virtual ArchiveStats stats() const = 0;
};

}  // namespace keel::server::archive
