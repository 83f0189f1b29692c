#include "server/cluster/healing/state_copy.h"

#include <algorithm>
#include <filesystem>
#include <utility>
#include "base/status_macros.h"
#include "server/cluster/peer/peer_identity.h"
#include "server/cluster/peer/peer_method.h"
#include "storage/disk.h"
#include "storage/state/file_check.h"

namespace keel::server {
namespace {

constexpr size_t kCopyChunkBytes = 1U << 20;
constexpr int kCopyCallsQueuedMax = 8;
// The checkpoint keeps replaced files on the disk, so it goes once its receiver has been silent for this long.
constexpr absl::Duration kCopyIdleMax = absl::Seconds(20);

absl::Status DonorIsBusy() { return absl::UnavailableError("the member is busy with another copy"); }

absl::Status MakeWayFor(const std::string& dir) {
  std::error_code ignored;
  std::filesystem::remove_all(dir, ignored);
  return storage::CreateDirs(storage::ParentOf(dir));
}

}  // namespace

StateDonor::~StateDonor() {  // NOLINT(bugprone-exception-escape)
  queue_.Stop();
  Withdraw();
}

void StateDonor::AddTo(RpcMethods* methods) {
  AddPeerMethod<joining::CopyRequest, joining::CopyResponse>(
      methods, "keel.joining.Joining", "Copy",
      [this](const joining::CopyRequest& request, absl::Time, const PeerAnswer<joining::CopyResponse>& answer) {
        if (queued_ >= kCopyCallsQueuedMax) return answer(DonorIsBusy());
        ++queued_;
        queue_.Run([this, request, answer] {
          answer(Serve(request));
          --queued_;
        });
      });
}

void StateDonor::Offer(storage::StateStore* store, const std::string& scratch_dir) {
  absl::MutexLock lock(&mu_);
  store_ = store;
  dir_ = scratch_dir + "/donated";
}

void StateDonor::Withdraw() {
  absl::MutexLock lock(&mu_);
  End();
  store_ = nullptr;
}

absl::StatusOr<joining::CopyResponse> StateDonor::Serve(const joining::CopyRequest& request) {
  absl::MutexLock lock(&mu_);
  if (store_ == nullptr || !store_->bootstrapped() || !store_->damage().ok())
    return absl::UnavailableError("the member has no sound state");
  KEEL_RETURN_IF_ERROR(CheckCaller(request, store_->cluster_id(), store_->beginning()));
  if (std::ranges::count(store_->members(), request.member_id(), &storage::MemberRecord::id) == 0)
    return absl::FailedPreconditionError("the caller is no member");
  if (reader_ != nullptr && receiver_ != request.member_id()) return DonorIsBusy();
  if (request.offset() == 0) KEEL_RETURN_IF_ERROR(Begin(request.member_id()));
  if (reader_ == nullptr || request.offset() != offset_) return absl::AbortedError("the copy has been given up");

  absl::StatusOr<std::string> data = reader_->Next(kCopyChunkBytes);
  if (!data.ok() || data->empty()) End();
  KEEL_RETURN_IF_ERROR(store_->NoteIfDamage(data.status()));
  offset_ += data->size();
  ++calls_;
  joining::CopyResponse response;
  response.set_data(*std::move(data));
  response.set_applied_index(applied_index_);
  return response;
}

absl::Status StateDonor::Begin(uint64_t receiver) {
  End();
  KEEL_RETURN_IF_ERROR(MakeWayFor(dir_));
  KEEL_ASSIGN_OR_RETURN(const storage::AppliedPosition applied, store_->Checkpoint(dir_));
  KEEL_ASSIGN_OR_RETURN(reader_, storage::SnapshotReader::Open(dir_, storage::CheckStateFile));
  receiver_ = receiver;
  offset_ = 0;
  applied_index_ = applied.index;
  EndWhenIdle(calls_);
  return absl::OkStatus();
}

void StateDonor::End() {
  std::error_code ignored;
  if (std::exchange(reader_, nullptr) != nullptr) std::filesystem::remove_all(dir_, ignored);
}

void StateDonor::EndWhenIdle(uint64_t calls) {
  queue_.RunAfter(kCopyIdleMax, [this, calls] {
    absl::MutexLock lock(&mu_);
    if (calls_ == calls) End();
    if (reader_ != nullptr) EndWhenIdle(calls_);
  });
}

absl::Status ReceiveState(const joining::Standing& own, const std::string& dir,
                          absl::FunctionRef<absl::StatusOr<joining::CopyResponse>(const joining::CopyRequest&)> ask) {
  KEEL_RETURN_IF_ERROR(MakeWayFor(dir));
  KEEL_ASSIGN_OR_RETURN(const std::unique_ptr<storage::SnapshotWriter> writer, storage::SnapshotWriter::Create(dir));
  joining::CopyRequest request;
  request.set_cluster_id(own.cluster_id());
  request.set_founding_id(own.founding_id());
  request.set_member_id(own.member_id());
  while (true) {
    KEEL_ASSIGN_OR_RETURN(const joining::CopyResponse response, ask(request));
    if (response.applied_index() < own.log_start())
      return absl::UnavailableError("the state ends before this member's log begins");
    if (response.data().empty()) return writer->Finish();
    KEEL_RETURN_IF_ERROR(writer->Append(response.data()));
    request.set_offset(request.offset() + response.data().size());
  }
}

}  // namespace keel::server
