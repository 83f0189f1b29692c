#include "server/cluster/peer/snapshot_upload.h"

#include <utility>

namespace keel::server {

void SnapshotUpload::Begin(RpcChannel* channel) {
  const ClientConnection::CallEvents events = {.message =
                                                   [this](std::string message) {
                                                     absl::MutexLock lock(&mu_);
                                                     receipt_ = std::move(message);
                                                   },
                                               .written =
                                                   [this](bool) {
                                                     absl::MutexLock lock(&mu_);
                                                     writing_ = false;
                                                   },
                                               .ended =
                                                   [this](const absl::Status& status) {
                                                     absl::MutexLock lock(&mu_);
                                                     end_ = status;
                                                   }};
  std::shared_ptr<ClientCall> call =
      channel->Begin("/keel.raftpb.RaftTransport/InstallSnapshot", absl::InfiniteFuture(), events);
  absl::MutexLock lock(&mu_);
  if (cancelled_) call->Cancel();
  call_ = std::move(call);
}

bool SnapshotUpload::Write(const raftpb::SnapshotChunk& chunk) {
  std::shared_ptr<ClientCall> call;
  {
    absl::MutexLock lock(&mu_);
    call = call_;
    writing_ = true;  // Set first, because the completion callback may run before Write() returns.
  }
  const ClientCall::Written written = call->Write(Payload(chunk.SerializeAsString()), chunk.last());
  absl::MutexLock lock(&mu_);
  if (written == ClientCall::Written::kDone) writing_ = false;
  auto done = [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) { return !writing_ || end_.has_value(); };
  if (written == ClientCall::Written::kLater) mu_.Await(absl::Condition(&done));
  return written != ClientCall::Written::kFailed && !end_.has_value();
}

absl::StatusOr<raftpb::SnapshotReceipt> SnapshotUpload::Finish() {
  absl::MutexLock lock(&mu_);
  auto ended = [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) { return end_.has_value(); };
  mu_.Await(absl::Condition(&ended));
  if (!end_->ok()) return *end_;
  raftpb::SnapshotReceipt receipt;
  if (!receipt.ParseFromString(receipt_)) return absl::InternalError("the receipt is damaged");
  return receipt;
}

void SnapshotUpload::Cancel() {
  absl::MutexLock lock(&mu_);
  cancelled_ = true;
  if (call_ != nullptr) call_->Cancel();
}

}  // namespace keel::server
