#pragma once

#include <memory>
#include <optional>
#include <string>

#include "absl/base/thread_annotations.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/synchronization/mutex.h"
#include "proto/raft.pb.h"
#include "server/transport/rpc/rpc_channel.h"

namespace keel::server {

// One blocking call of InstallSnapshot. A single thread calls Begin(), Write() and Finish(), and any thread may call
// Cancel().
class SnapshotUpload {
 public:
  void Begin(RpcChannel* channel);
  // Blocks until the connection has taken the chunk. Returns false if the call has ended; Finish() says why.
  bool Write(const raftpb::SnapshotChunk& chunk);
  // Blocks until the call has ended, and returns the peer's receipt. Every call that has begun must be finished.
  absl::StatusOr<raftpb::SnapshotReceipt> Finish();

  // Ends the call, or keeps it from beginning.
  void Cancel();

 private:
  absl::Mutex mu_;
  std::shared_ptr<ClientCall> call_ ABSL_GUARDED_BY(mu_);
  bool cancelled_ ABSL_GUARDED_BY(mu_) = false;
  bool writing_ ABSL_GUARDED_BY(mu_) = false;
  std::string receipt_ ABSL_GUARDED_BY(mu_);
  std::optional<absl::Status> end_ ABSL_GUARDED_BY(mu_);
};

}  // namespace keel::server
