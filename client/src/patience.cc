#include "client/src/patience.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/timed_wait.h"
#include "client/src/watch_stream.h"

namespace keel::client {
namespace {

constexpr absl::Duration kRepeatPause = absl::Milliseconds(50);
// Between attempts in the background.
constexpr absl::Duration kBackgroundPause = absl::Milliseconds(200);

// Whether a place is gone after this answer to what gives it up. kNotFound: the lease is, and took its keys along.
bool IsGoneAfter(const absl::Status& answer) { return answer.ok() || absl::IsNotFound(answer); }

}  // namespace

Patience::Patience(Client& client, std::shared_ptr<SessionCore> session, std::string_view recipe)
    : client_(client), session_(std::move(session)), recipe_(recipe) {}

void Patience::Begin() {
  absl::MutexLock lock(&mu_);
  called_off_ = false;
}

void Patience::CallOff() {
  absl::MutexLock lock(&mu_);
  called_off_ = true;
  for (Watcher* watcher : waiting_on_) watcher->Cancel();
}

bool Patience::called_off() const {
  absl::MutexLock lock(&mu_);
  return called_off_;
}

absl::StatusOr<absl::Duration> Patience::AttemptTimeout(Deadline deadline, const absl::Status& last) const {
  if (called_off()) return CalledOff();
  if (session_lost()) return Expired();
  const absl::Duration left = deadline.left();
  if (left <= absl::ZeroDuration()) return TooLate(last);
  const absl::Duration timeout = std::min(left, client_.core().options().timeout);
  // No attempt outlives the session, so that its loss is noticed.
  return session_ == nullptr ? timeout : std::min(timeout, session_->remaining() + absl::Milliseconds(10));
}

Future<absl::Status> Patience::Pause(Waiting how, Deadline deadline) {
  // The next attempt notices if the session was lost or the recipe was called off meanwhile.
  const absl::Duration pause = std::min(deadline.left(), kRepeatPause);
  if (how == Waiting::kBlock) {
    absl::MutexLock lock(&mu_);
    AwaitFor(&mu_, absl::Condition(this, &Patience::IsCalledOff), pause);
    return ReadyFuture(absl::OkStatus());
  }
  const Promise<absl::Status> paused;
  client_.core().timers().Schedule(pause, [paused, core = &client_.core()](TimerThread::Outcome outcome) {
    const absl::Status status = outcome == TimerThread::Outcome::kFired ? absl::OkStatus() : Core::ClosedError();
    core->recipe_thread().PostOrRun([paused, status] { paused(status); });  // Renewals wait for the timers' thread.
  });
  return paused.future();
}

Step<TxnResponse> Patience::Commit(Waiting how, const Txn& txn, const CallOptions& call) {
  if (how == Waiting::kBlock) return ReadyFuture(client_.kv().Commit(txn, call));
  const Promise<absl::StatusOr<TxnResponse>> answered;
  client_.kv().CommitAsync(txn, call, answered);
  return answered.future();
}

Step<TxnResponse> Patience::TryCommit(Waiting how, const Txn& txn, Deadline deadline) {
  const Attempt<absl::StatusOr<TxnResponse>> commit = [&](const CallOptions& call) { return Commit(how, txn, call); };
  co_return co_await Try(how, deadline, commit);
}

absl::StatusOr<TxnResponse> Patience::TryCommit(const Txn& txn, Deadline deadline) {
  return TryCommit(Waiting::kBlock, txn, deadline).Wait();
}

absl::StatusOr<RangeResponse> Patience::TryGet(std::string_view key, const RangeOptions& options, Deadline deadline) {
  return Try(deadline, [&](const CallOptions& call) { return client_.kv().Get(key, options, call); });
}

absl::StatusOr<WatchResponse> Patience::AwaitChange(std::string_view key, const WatchOptions& options,
                                                    Deadline deadline,
                                                    const std::function<bool(const WatchResponse&)>& counts) {
  const std::unique_ptr<Watcher> watcher = client_.Watch(key, options);
  {
    absl::MutexLock lock(&mu_);
    if (called_off_) return CalledOff();
    waiting_on_.insert(watcher.get());
  }
  // Shared: the hook may be running still when it is removed.
  struct Hooked {
    absl::Mutex mu;
    Watcher* watcher;
  };
  auto hooked = std::make_shared<Hooked>();
  hooked->watcher = watcher.get();
  uint64_t hook = 0;
  if (session_ != nullptr) {
    hook = session_->AddLossHook([hooked] {
      absl::MutexLock lock(&hooked->mu);
      if (hooked->watcher != nullptr) hooked->watcher->Cancel();
    });
  }
  absl::StatusOr<WatchResponse> next = watcher->Next(deadline.ToWallTime());
  while (next.ok() && !next->events.empty() && !counts(*next)) next = watcher->Next(deadline.ToWallTime());
  if (hook != 0) session_->RemoveLossHook(hook);
  {
    absl::MutexLock lock(&hooked->mu);
    hooked->watcher = nullptr;
  }
  return EndWait(watcher.get(), std::move(next));
}

Step<WatchResponse> Patience::AwaitChange(Waiting how, std::string_view key, const WatchOptions& options,
                                          Deadline deadline) {
  if (how == Waiting::kBlock) return ReadyFuture(AwaitChange(key, options, deadline));
  const auto watcher = std::make_shared<Watcher>(
      WatchStream::Start(client_.core().shared_from_this(), key, options, nullptr, WatchStream::Consumer::kWaiter));
  {
    absl::MutexLock lock(&mu_);
    if (called_off_) watcher->Cancel();
    waiting_on_.insert(watcher.get());
  }
  const uint64_t hook = session_->AddLossHook([watcher] { watcher->Cancel(); });
  const TimerThread::Id timer =
      client_.core().timers().Schedule(deadline.left(), [watcher](TimerThread::Outcome) { watcher->Cancel(); });
  const Promise<absl::StatusOr<WatchResponse>> done;
  watcher->NextAsync([=, this](absl::StatusOr<WatchResponse> next) {
    watcher->Cancel();
    session_->RemoveLossHook(hook);
    client_.core().timers().Cancel(timer);
    // After the timer, the caller looks again. Try() then decides by the deadline's own clock whether it has passed.
    if (absl::IsCancelled(next.status()) && !client_.core().stopping()) next = WatchResponse{};
    done(EndWait(watcher.get(), std::move(next)));
  });
  return done.future();
}

absl::StatusOr<WatchResponse> Patience::EndWait(Watcher* watcher, absl::StatusOr<WatchResponse> next) {
  absl::MutexLock lock(&mu_);
  waiting_on_.erase(watcher);
  if (called_off_) return CalledOff();
  if (session_lost()) return Expired();
  if (absl::IsOutOfRange(next.status())) return WatchResponse{};  // Compacted.
  if (absl::IsDeadlineExceeded(next.status())) return TooLate(watcher->connection().status);
  return next;
}

void Patience::Abandon(Txn leave, std::shared_ptr<const std::string> key) {
  auto left = std::make_shared<Left>();
  left->leave = std::move(leave);
  left->key = std::move(key);
  absl::MutexLock lock(&mu_);
  left_ = std::move(left);
}

bool Patience::has_left() const {
  absl::MutexLock lock(&mu_);
  return left_ != nullptr && !left_->is_gone;
}

Future<absl::Status> Patience::GiveUpWhatIsLeft(Waiting how) {
  const CallOptions call = {.timeout = kLeaveTimeout, .repeat = Repeat::kAlways};
  co_return co_await GiveUp(how, call);
}

Future<absl::Status> Patience::GiveUpWhatIsLeft(Waiting how, Deadline deadline) {
  if (!has_left()) co_return absl::OkStatus();
  const Attempt<absl::Status> give_up = [&](const CallOptions& call) { return GiveUp(how, call); };
  co_return co_await Try(how, deadline, give_up);
}

Future<absl::Status> Patience::GiveUp(Waiting how, const CallOptions& call) {
  std::shared_ptr<Left> left;
  {
    absl::MutexLock lock(&mu_);
    left = left_;
  }
  if (left == nullptr || left->is_gone) co_return absl::OkStatus();
  absl::Status given_up;
  if (!session_lost()) given_up = (co_await Commit(how, left->leave, call)).status();
  // A lost session takes its keys along.
  if (IsGoneAfter(given_up) || session_lost()) {
    left->is_gone = true;
    co_return absl::OkStatus();
  }
  if (!left->in_background.exchange(true)) Insist(client_.core().shared_from_this(), session_, left);
  co_return given_up;
}

void Patience::Insist(const std::shared_ptr<Core>& core, const std::shared_ptr<SessionCore>& session,
                      const std::shared_ptr<Left>& left) {
  if (left->is_gone || session->state() == SessionState::kLost) return;
  Kv(*core).CommitAsync(left->leave, {.repeat = Repeat::kAlways}, [=](const absl::StatusOr<TxnResponse>& answer) {
    if (IsGoneAfter(answer.status())) {
      left->is_gone = true;
      return;
    }
    core->timers().Schedule(kBackgroundPause, [=](TimerThread::Outcome outcome) {
      if (outcome == TimerThread::Outcome::kFired) Insist(core, session, left);
    });
  });
}

absl::Status Patience::Expired() const {
  return absl::FailedPreconditionError(absl::StrCat(recipe_, ": session is expired"));
}

absl::Status Patience::TooLate(const absl::Status& why) const {
  return absl::DeadlineExceededError(absl::StrCat(recipe_, ": not in time", why.ok() ? "" : ": ", why.message()));
}

absl::Status Patience::CalledOff() const { return absl::CancelledError(absl::StrCat(recipe_, ": given up")); }

absl::Status Patience::NoAnswerFits() const {
  return absl::InternalError(absl::StrCat(recipe_, ": the server's answer does not fit the transaction"));
}

}  // namespace keel::client
