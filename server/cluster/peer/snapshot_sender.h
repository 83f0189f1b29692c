#pragma once

#include <climits>
#include <map>
#include <memory>
#include <string>

#include "absl/base/thread_annotations.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/synchronization/mutex.h"
#include "base/run_queue.h"
#include "server/cluster/peer/delivery.h"
#include "server/cluster/peer/peer_identity.h"
#include "server/cluster/peer/snapshot_observer.h"
#include "server/cluster/peer/snapshot_upload.h"
#include "server/transport/rpc/rpc_channel.h"
#include "storage/state/state_store.h"

namespace keel::server {

struct SnapshotSenderOptions {
  std::string scratch_dir;  // Exists; on the state's file system, so that a checkpoint costs links and not copies.
  size_t chunk_bytes = 0;
  SnapshotObserver* observer = nullptr;  // May be null.
};

// Sends the state as of now to followers whose log ends before ours begins: a checkpoint, in checksummed chunks, as
// fast as the follower takes them. One task per transfer, at most one transfer per follower; each ends with one
// Node::ReportSnapshotSent.
//
// Thread-safe.
class SnapshotSender {
 public:
  SnapshotSender(const SnapshotSenderOptions& options, const PeerIdentity* identity, storage::StateStore* store,
                 Delivery* delivery);
  ~SnapshotSender() { Stop(); }

  // Never blocks on the transfer.
  void Send(raft::MemberId follower, raft::Term term, std::shared_ptr<RpcChannel> channel);

  // Ends what is on its way to followers: somebody else leads. What observers get goes on.
  void Cancel();

  // Cancels and joins; idempotent.
  void Stop();

 private:
  struct Transfer {
    std::shared_ptr<SnapshotUpload> upload;
    bool running = false;
    bool as_leader = false;
  };

  void Run(raft::MemberId follower, raft::Term term, RpcChannel* channel, SnapshotUpload* upload);
  // The state as it was at one moment, in `dir`, and what it stands for.
  absl::StatusOr<raft::SnapshotMeta> Checkpoint(const std::string& dir);
  // Until the store shows what it has applied up to log entry `index`. kUnavailable: stopped.
  absl::Status AwaitShown(uint64_t index);
  // `last` is set as soon as it is known.
  absl::Status SendState(raft::MemberId follower, raft::Term term, RpcChannel* channel, SnapshotUpload* upload,
                         raft::EntryId* last);
  absl::Status SendFiles(const std::string& dir, raft::MemberId follower, raft::Term term,
                         const raft::SnapshotMeta& meta, RpcChannel* channel, SnapshotUpload* upload);

  const SnapshotSenderOptions options_;
  const PeerIdentity& identity_;
  storage::StateStore* const store_;  // Null: nothing can be sent.
  Delivery& delivery_;

  absl::Mutex checkpoint_mu_;  // One checkpoint at a time.
  absl::Mutex mu_;
  bool stopped_ ABSL_GUARDED_BY(mu_) = false;
  std::map<raft::MemberId, Transfer> transfers_ ABSL_GUARDED_BY(mu_);
  RunQueue senders_{"snapshot-send", &Scheduler::Real(), INT_MAX};  // The followers bound its width.
};

}  // namespace keel::server
