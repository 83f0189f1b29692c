#include "client/src/renewal_streams.h"

#include <algorithm>
#include <atomic>
#include <deque>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/clock.h"
#include "client/src/core.h"
#include "client/src/keep_alive_call.h"

namespace keel::client {

// One LeaseKeepAlive stream, on which answers arrive in request order. It lasts until the server ends it, an answer is
// late, it becomes idle, or the Core cancels it.
class RenewalStreams::Stream final : public Activity, public std::enable_shared_from_this<Stream> {
 public:
  Stream(RenewalStreams* owner, Route route, TokenSource::Token token)
      : owner_(*owner), core_(owner->core_), route_(std::move(route)), token_(std::move(token)) {}

  // REQUIRES: the stream is registered with the Core.
  void Open() {
    context_.AddMetadata("hasleader", "true");  // Only a member that reaches the leader can renew.
    if (!token_->empty()) context_.AddMetadata("token", *token_);
    absl::MutexLock lock(&mu_);
    self_ = shared_from_this();
    rpc_ = route_.connection->lease->PrepareAsyncLeaseKeepAlive(&context_, route_.connection->queue);
    rpc_->StartCall(&wrote_);
    // Calls Finish() now to learn when the stream ends, because an idle stream has no pending read that could fail.
    rpc_->Finish(&status_, &finished_);
  }

  // Queues a renewal. Returns false and leaves `*done` untouched if the stream is ending or has an outdated token.
  bool Add(LeaseId lease, absl::Duration timeout, absl::Duration keep_open, Completion* done) {
    const absl::Time now = Clock::Real().Now();
    const bool has_current_token = token_ == core_.tokens().Current();
    uint64_t number = 0;
    {
      absl::MutexLock lock(&mu_);
      if (ending_) return false;
      if (!has_current_token) {
        if (pending_.empty()) Abort();
        return false;
      }
      number = answered_ + pending_.size();
      pending_.push_back({.lease = lease, .deadline = now + timeout, .done = std::move(*done)});
      idle_at_ = std::max(idle_at_.load(), absl::ToUnixNanos(now + timeout + keep_open));
      Continue();
    }
    const TimerThread::Id timer =
        core_.timers().Schedule(timeout, [weak = weak_from_this(), number](TimerThread::Outcome outcome) {
          const auto self = weak.lock();
          if (self != nullptr && outcome == TimerThread::Outcome::kFired) self->TimeOut(number);
        });
    absl::MutexLock lock(&mu_);
    if (Pending* const pending = Find(number)) pending->timer = timer;
    return true;
  }

 private:
  struct Pending {
    LeaseId lease = 0;
    absl::Time deadline;
    Completion done;  // Null once the renewal has timed out.
    std::optional<TimerThread::Id> timer;
  };
  using Tag = MethodTag<Stream>;

  void CancelFromCore() override { context_.TryCancel(); }
  void CancelIfOverdue(absl::Time now) override {
    const int64_t idle_at = idle_at_;
    if (idle_at != 0 && absl::ToUnixNanos(now) >= idle_at) context_.TryCancel();
  }

  Pending* Find(uint64_t number) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    return number >= answered_ && number - answered_ < pending_.size() ? &pending_[number - answered_] : nullptr;
  }

  // Sends the next renewal and starts reading its answer. gRPC sends a window update with each read, so starting both
  // together wakes the member only once.
  void Continue() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    if (ending_) return;
    if (const Pending* const next = Find(written_); next != nullptr && !writing_) {
      writing_ = true;
      ++written_;
      etcdserverpb::LeaseKeepAliveRequest request;
      request.set_id(next->lease);
      rpc_->Write(request, &wrote_);
    }
    if (answered_ < written_ && !std::exchange(reading_, true)) rpc_->Read(&response_, &read_);
  }

  void Abort() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    ending_ = true;
    context_.TryCancel();
  }

  void OnWritten(bool ok) {
    {
      absl::MutexLock lock(&mu_);
      writing_ = false;
      ok ? Continue() : Abort();
    }
    EndIfQuiet();
  }

  void OnRead(bool ok) {
    Pending answered;
    absl::Duration ttl;
    {
      absl::MutexLock lock(&mu_);
      reading_ = false;
      if (ok && pending_.front().lease == response_.id()) {
        answered = std::move(pending_.front());
        pending_.pop_front();
        ++answered_;
        ttl = absl::Seconds(response_.ttl());
        Continue();
      } else {
        Abort();
      }
    }
    if (answered.timer) core_.timers().Cancel(*answered.timer);
    if (answered.done != nullptr) {
      core_.Succeeded(route_);
      answered.done(ttl);
    }
    EndIfQuiet();
  }

  void OnFinished(bool /*ok*/) {
    {
      absl::MutexLock lock(&mu_);
      ending_ = has_finished_ = true;
    }
    EndIfQuiet();
  }

  // Ends the stream if none of its gRPC operations is still pending.
  void EndIfQuiet() {
    std::shared_ptr<Stream> self;
    std::deque<Pending> unanswered;
    {
      absl::MutexLock lock(&mu_);
      if (!has_finished_ || writing_ || reading_) return;
      self = std::move(self_);
      unanswered.swap(pending_);
    }
    owner_.Forget(route_.connection.get());
    for (Pending& pending : unanswered) {
      if (pending.timer) core_.timers().Cancel(*pending.timer);
      if (pending.done == nullptr) continue;
      owner_.RenewByOwnCall(pending.lease, pending.deadline - Clock::Real().Now(), std::move(pending.done));
    }
    core_.Unregister(this);
  }

  // Fails an overdue renewal and cancels the stream, because later answers would be stuck behind the missing one.
  void TimeOut(uint64_t number) {
    Completion done;
    {
      absl::MutexLock lock(&mu_);
      Pending* const pending = Find(number);
      if (pending == nullptr) return;
      done = std::exchange(pending->done, nullptr);
      ending_ = true;
    }
    // Marks the endpoint as failed before cancelling, so that the other renewals are retried elsewhere.
    core_.Failed(route_);
    context_.TryCancel();
    done(absl::UnavailableError(absl::StrCat("no answer from ", route_.connection->endpoint, " in time")));
  }

  RenewalStreams& owner_;
  Core& core_;
  const Route route_;
  const TokenSource::Token token_;
  Tag wrote_{this, &Stream::OnWritten};
  Tag read_{this, &Stream::OnRead};
  Tag finished_{this, &Stream::OnFinished};
  grpc::ClientContext context_;
  grpc::Status status_;
  std::atomic<int64_t> idle_at_ = 0;  // When the stream becomes idle, on Clock::Real(). Zero before the first renewal.

  absl::Mutex mu_;
  std::shared_ptr<Stream> self_ ABSL_GUARDED_BY(mu_);  // Keeps the stream alive while a tag is in the completion queue.
  std::unique_ptr<
      grpc::ClientAsyncReaderWriter<etcdserverpb::LeaseKeepAliveRequest, etcdserverpb::LeaseKeepAliveResponse>>
      rpc_ ABSL_GUARDED_BY(mu_);
  etcdserverpb::LeaseKeepAliveResponse response_ ABSL_GUARDED_BY(mu_);
  std::deque<Pending> pending_ ABSL_GUARDED_BY(mu_);  // At most one per session.
  uint64_t written_ ABSL_GUARDED_BY(mu_) = 0;         // The number of renewals sent on this stream.
  uint64_t answered_ ABSL_GUARDED_BY(mu_) = 0;
  bool writing_ ABSL_GUARDED_BY(mu_) = true;  // Initially true, because the headers are being written.
  bool reading_ ABSL_GUARDED_BY(mu_) = false;
  bool ending_ ABSL_GUARDED_BY(mu_) = false;
  bool has_finished_ ABSL_GUARDED_BY(mu_) = false;
};

void RenewalStreams::Renew(LeaseId lease, absl::Duration timeout, absl::Duration keep_open, Completion done) {
  const std::shared_ptr<Stream> stream = StreamOn(core_.Pick());
  if (stream != nullptr && stream->Add(lease, timeout, keep_open, &done)) return;
  RenewByOwnCall(lease, timeout, std::move(done));
}

std::shared_ptr<RenewalStreams::Stream> RenewalStreams::StreamOn(const Route& route) {
  TokenSource::Token token = core_.tokens().Current();
  if (token == nullptr || route.connection->channel->GetState(true) != GRPC_CHANNEL_READY) return nullptr;
  absl::MutexLock lock(&mu_);
  if (const auto open = streams_.find(route.connection.get()); open != streams_.end()) return open->second;
  auto stream = std::make_shared<Stream>(this, route, std::move(token));
  if (!core_.Register(stream.get())) return nullptr;
  streams_.emplace(route.connection.get(), stream);
  stream->Open();
  return stream;
}

void RenewalStreams::Forget(const Connection* connection) {
  absl::MutexLock lock(&mu_);
  streams_.erase(connection);
}

void RenewalStreams::RenewByOwnCall(LeaseId lease, absl::Duration timeout, Completion done) {
  if (timeout <= absl::ZeroDuration()) return done(absl::UnavailableError("no answer in time"));
  const CallTraits once = {.call_class = CallClass::kRepeatable, .is_write = false, .attempts_max = 1, .counts = false};
  CallOptions options;
  options.timeout = timeout;
  options.require_leader = true;
  auto* const call = new KeepAliveCall(
      core_.shared_from_this(), once, options, lease,
      [done = std::move(done)](absl::Status status, const etcdserverpb::LeaseKeepAliveResponse& response) {
        if (!status.ok()) return done(std::move(status));
        done(absl::Seconds(response.ttl()));
      });
  call->Start();  // The call owns itself from here on.
}

}  // namespace keel::client
