#include "server/recipes/lock/queue_core.h"

#include <limits>
#include <map>
#include <utility>
#include <vector>

#include "server/cluster/stopped.h"

namespace keel::server {
namespace {

// How long a stop waits until what its calls had queued is gone; with a quorum that takes milliseconds.
constexpr absl::Duration kWithdrawalMax = absl::Milliseconds(300);
constexpr absl::Duration kPause = absl::Milliseconds(500);

}  // namespace

QueueCall::QueueCall(QueueCore* core) : core_(core), thread_(core->thread()) {}

void QueueCall::Cancel() {
  Post([self = shared_from_this()] { self->Abort(absl::CancelledError("context canceled")); });
}

QueueCore::QueueCore(const Member* member, const OwnershipQueue::Options& options)
    : member_(member),
      calls_max_(options.calls_max),
      drive_(options.drive),
      random_(options.seed.has_value() ? *options.seed : Random::EntropySeed()) {
  thread_->Start(
      options.drive,
      [this] {
        if (watches_ != nullptr) watches_->Poll();
      },
      [this] {
        // A copy, because calls leave as they end. Ordered, because they propose, and a simulation must repeat itself.
        std::map<uint64_t, std::shared_ptr<QueueCall>> calls;
        for (const auto& [call, arrival] : calls_) calls.emplace(arrival, call);
        for (const auto& [arrival, call] : calls) call->Abort(ServerStopped());
        watches_ = nullptr;
      });
}

void QueueCore::Enter(std::shared_ptr<QueueCall> call) {
  if (call_count_.fetch_add(1) >= calls_max_) {
    call->Abort(absl::ResourceExhaustedError("etcdserver: too many requests"));
    call_count_.fetch_sub(1);
    return;
  }
  const bool posted = thread_->Post([this, call] {
    call->entered_ = true;
    calls_.emplace(call, ++arrivals_);
    call->Begin();
  });
  if (posted) return;
  call->Abort(ServerStopped());
  call_count_.fetch_sub(1);
}

void QueueCore::Stop() {
  thread_->Stop();
  // The log has commands in the order of their submission: when the newest one is done, all are.
  const std::shared_ptr<Notification> answered = std::exchange(newest_answered_, nullptr);
  if (answered == nullptr || drive_ == Drive::kOwner) return;
  answered->WaitFor(kWithdrawalMax);
}

void QueueCore::Leave(const std::shared_ptr<QueueCall>& call) {
  // A call that was refused on its caller's thread has never been here.
  if (call->entered_ && calls_.erase(call) > 0) call_count_.fetch_sub(1);
}

void QueueCore::NoteHeld(const std::string& key, storage::Revision create) {
  constexpr size_t kHeldMax = 10000;
  constexpr size_t kKeyBytesMax = 1024;
  if (key.size() > kKeyBytesMax) return;
  if (held_.size() >= kHeldMax) held_.clear();
  held_[key] = create;
}

bool QueueCore::IsHeld(const std::string& key, storage::Revision create) const {
  const auto found = held_.find(key);
  return found != held_.end() && found->second == create;
}

KeyWatches* QueueCore::watches() {
  if (watches_ == nullptr) {
    watches_ = std::make_unique<KeyWatches>(member_->watch, [thread = thread_.get()] { thread->RequestPoll(); });
  }
  return watches_.get();
}

void QueueCore::Submit(command::Command command, std::function<void(absl::StatusOr<ApplyResult>)> then) {
  newest_answered_ = std::make_shared<Notification>();
  member_->proposer->Submit(
      std::move(command), Deadline(),
      [thread = thread_, answered = newest_answered_,
       then = std::move(then)](absl::StatusOr<ApplyResult> result) mutable {
        thread->Post([then = std::move(then), result = std::move(result)]() mutable { then(std::move(result)); });
        answered->Notify();
      });
}

void QueueCore::Pause(std::function<void()> then) {
  // No entry ever has this index, so the wait ends by its deadline.
  constexpr raft::Index kNever{std::numeric_limits<uint64_t>::max()};
  member_->node->WaitApplied(
      kNever, member_->clock->Now() + kPause,
      [thread = thread_, then = std::move(then)](const absl::Status& /*status*/, raft::Index /*at*/) mutable {
        thread->Post(std::move(then));
      });
}

void QueueCore::ReadIndex(std::function<void(absl::Status)> then) {
  member_->node->ReadIndex(
      Deadline(), [thread = thread_, then = std::move(then)](absl::Status status, raft::Index /*at*/) mutable {
        if (!status.ok()) {
          status = absl::IsDeadlineExceeded(status) ? absl::UnavailableError("etcdserver: request timed out")
                                                    : ServerStopped();
        }
        thread->Post([then = std::move(then), status = std::move(status)]() mutable { then(std::move(status)); });
      });
}

absl::StatusOr<std::optional<mvccpb::KeyValue>> OldestUnder(const std::string& prefix,
                                                            const storage::KeyspaceReader& view) {
  etcdserverpb::RangeRequest request;
  request.set_key(prefix);
  request.set_range_end(PrefixEnd(prefix));
  request.set_limit(1);
  request.set_sort_target(etcdserverpb::RangeRequest::CREATE);
  request.set_sort_order(etcdserverpb::RangeRequest::ASCEND);
  etcdserverpb::RangeResponse response;
  if (absl::Status status = view.Range(request, &response); !status.ok()) return status;
  if (response.kvs().empty()) return std::nullopt;
  return std::move(*response.mutable_kvs(0));
}

}  // namespace keel::server
