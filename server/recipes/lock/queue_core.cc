#include "server/recipes/lock/queue_core.h"

#include <limits>
#include <map>
#include <utility>
#include <vector>

#include "base/errors.h"

namespace keel::server {
namespace {

constexpr absl::Duration kPause = absl::Milliseconds(500);

}  // namespace

QueueCall::QueueCall(QueueCore* core) : core_(core), tasks_(core->tasks()) {}

void QueueCall::Cancel() {
  Post([self = shared_from_this()] { self->Abort(absl::CancelledError("context canceled")); });
}

QueueCore::QueueCore(Store* store, const OwnershipQueue::Options& options)
    : store_(store), calls_max_(options.calls_max), withdrawal_max_(options.withdrawal_max) {}

void QueueCore::Enter(std::shared_ptr<QueueCall> call) {
  if (call_count_.fetch_add(1) >= calls_max_) {
    call->Abort(errors::kTooManyRequests());
    call_count_.fetch_sub(1);
    return;
  }
  const bool posted = tasks_->Run([this, call] {
    call->entered_ = true;
    calls_.emplace(call, ++arrivals_);
    call->Begin();
  });
  if (posted) return;
  call->Abort(errors::kStopped());
  call_count_.fetch_sub(1);
}

void QueueCore::Stop() {
  tasks_->Stop();
  // A copy, because calls leave as they end. Ordered, because they propose, and a simulation must repeat itself.
  std::map<uint64_t, std::shared_ptr<QueueCall>> calls;
  for (const auto& [call, arrival] : calls_) calls.emplace(arrival, call);
  for (const auto& [arrival, call] : calls) call->Abort(errors::kStopped());
  watches_ = nullptr;
  // The log has commands in the order of their submission: when the newest one is done, all are.
  const std::shared_ptr<Notification> answered = std::exchange(newest_answered_, nullptr);
  if (answered != nullptr) answered->WaitFor(withdrawal_max_);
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
    watches_ = std::make_unique<KeyWatches>(store_, [this] { tasks_->Run([this] { watches_->Poll(); }); });
    watches_->Poll();  // Only a stream that was found empty calls back.
  }
  return watches_.get();
}

void QueueCore::Propose(const Caller& caller, command::Command command,
                        std::function<void(absl::StatusOr<ApplyResult>)> then) {
  newest_answered_ = std::make_shared<Notification>();
  store_->Propose(
      caller, std::move(command),
      [tasks = tasks_, answered = newest_answered_,
       then = std::move(then)](absl::StatusOr<ApplyResult> result) mutable {
        tasks->Run([then = std::move(then), result = std::move(result)]() mutable { then(std::move(result)); });
        answered->Notify();
      });
}

void QueueCore::Pause(std::function<void()> then) { tasks_->RunAfter(kPause, std::move(then)); }

void QueueCore::Barrier(std::function<void(absl::Status)> then) {
  store_->Barrier([tasks = tasks_, then = std::move(then)](absl::Status status) mutable {
    tasks->Run([then = std::move(then), status = std::move(status)]() mutable { then(std::move(status)); });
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
