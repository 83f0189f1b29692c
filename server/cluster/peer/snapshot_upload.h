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

// One call of InstallSnapshot, for a thread that may block. Begin(), Write() and Finish() are that thread's, Cancel()
// is anybody's.
class SnapshotUpload {
 public:
  void Begin(RpcChannel* channel);
  // Blocks until the peer's connection has taken it. False: the call has ended, and Finish() says why.
  bool Write(const raftpb::SnapshotChunk& chunk);
  // Blocks until the call has ended: with the peer's receipt, or with what went wrong. To be called if it has begun.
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
