#pragma once

// Copies a state from one member to another without Raft. A state holds only committed entries, so any member's state
// can replace a damaged one, as long as the receiver's log goes on from it. That needs no leader.

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "absl/synchronization/mutex.h"
#include "base/run_queue.h"
#include "proto/joining.pb.h"
#include "server/transport/rpc/rpc_methods.h"
#include "storage/snapshot/snapshot_stream.h"
#include "storage/state/state_store.h"

namespace keel::server {

// Serves one copy at a time. Thread-safe.
class StateDonor {
 public:
  ~StateDonor();  // NOLINT(bugprone-exception-escape): only a failed allocation throws.

  void AddTo(RpcMethods* methods);
  // `store` must live until Withdraw(). `scratch_dir` is on its file system.
  void Offer(storage::StateStore* store, const std::string& scratch_dir);
  // Ends the copy in progress, and refuses further ones until the next Offer().
  void Withdraw();

 private:
  absl::StatusOr<joining::CopyResponse> Serve(const joining::CopyRequest& request);
  absl::Status Begin(uint64_t receiver) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void End() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void EndWhenIdle(uint64_t calls);

  std::atomic<int> queued_{0};
  absl::Mutex mu_;
  storage::StateStore* store_ ABSL_GUARDED_BY(mu_) = nullptr;
  std::string dir_ ABSL_GUARDED_BY(mu_);
  std::unique_ptr<storage::SnapshotReader> reader_ ABSL_GUARDED_BY(mu_);  // Null between copies.
  uint64_t receiver_ ABSL_GUARDED_BY(mu_) = 0;
  uint64_t offset_ ABSL_GUARDED_BY(mu_) = 0;
  uint64_t applied_index_ ABSL_GUARDED_BY(mu_) = 0;
  uint64_t calls_ ABSL_GUARDED_BY(mu_) = 0;
  RunQueue queue_{"state-copy"};
};

// Writes a donor's state into `dir`, and syncs it. `ask` makes one call. After an error `dir` does not exist.
absl::Status ReceiveState(const joining::Standing& own, const std::string& dir,
                          absl::FunctionRef<absl::StatusOr<joining::CopyResponse>(const joining::CopyRequest&)> ask);

}  // namespace keel::server
