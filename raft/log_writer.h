#pragma once

#include <atomic>
#include <cstdint>
#include <span>
#include <utility>

#include "absl/time/time.h"
#include "base/clock.h"
#include "raft/failure.h"
#include "raft/jobs.h"
#include "raft/mailbox.h"
#include "raft/ready.h"
#include "raft/stable_store.h"
#include "raft/transport.h"
#include "raft/worker.h"

namespace keel::raft {

// The thread that writes the log. It takes every append that has queued
// since its last sync as one write and one sync, then sends the messages that waited for them, then tells the raft
// thread.
//
// The queue is bounded by what the core lets be under way: its uncommitted bytes as a leader, the leader's flow control
// as a follower.
class LogWriter : public Worker<LogJob> {
 public:
  using Append = LogAppend;

  // All outlive this.
  LogWriter(StableStore* store, Transport* transport, Mailbox* mailbox, Failure* failure);

  // All are carried out in the order of the calls, and end with an input to the mailbox: PostAppended, LogTruncated,
  // Installed.
  void Write(Append append) { Push(std::move(append)); }
  void Truncate(Index through) { Push(LogTruncate{through}); }
  void Reset(SnapshotMeta meta) { Push(LogReset{std::move(meta)}); }
};

// One step of the log writer: RunLogJobs, then the messages that waited, then the completion into `mailbox`. Returns
// how many jobs are done; after a failure all are dropped.
size_t WriteAndReport(std::span<LogJob> jobs, StableStore* store, Transport* transport, Mailbox* mailbox,
                      Failure* failure);

}  // namespace keel::raft
