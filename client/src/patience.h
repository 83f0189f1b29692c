#pragma once

// How recipes make calls and wait: for as long as the session lives, the deadline has not passed and nobody has called
// it off.

#include <atomic>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/synchronization/mutex.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "client/src/deadline.h"
#include "client/src/retry_policy.h"
#include "client/src/session_core.h"
#include "client/src/step.h"
#include "keel/client.h"
#include "keel/kv.h"

namespace keel::client {

// For giving up a place, when the caller's own deadline may have passed already.
inline constexpr absl::Duration kLeaveTimeout = absl::Seconds(2);

// True if a call that ended so has found nobody, as every call before it. The endpoints may be wrong, and then it is of
// no use to wait.
inline bool IsNobodyThere(const Core& core, const absl::Status& status) {
  return absl::IsUnavailable(status) && !core.has_connected();
}

// Thread-safe. `client` must outlive it.
class Patience {
 public:
  // `session` may be null: then only deadlines count. `recipe` begins the texts of errors.
  Patience(Client& client, std::shared_ptr<SessionCore> session, std::string_view recipe);

  // Forgets an earlier CallOff().
  void Begin();
  // Ends what waits, and what will wait until Begin(), with kCancelled.
  void CallOff();
  bool called_off() const;

  // Makes `call`, a function of CallOptions, until it succeeds or fails for good, whatever happens to connections and
  // leaders; but a client that has never been connected is told at once that nobody is there. The call must bear being
  // executed twice. Errors of its own: Expired(), TooLate(), CalledOff().
  template <typename Call>
  auto Try(Deadline deadline, Call call) -> decltype(call(CallOptions{})) {
    using Result = decltype(call(CallOptions{}));
    const Attempt<Result> attempt = [&](const CallOptions& options) { return ReadyFuture(call(options)); };
    return Try(Waiting::kBlock, deadline, attempt).Wait();
  }
  template <typename Result>
  using Attempt = std::function<Future<Result>(const CallOptions&)>;
  template <typename Result>
  Future<Result> Try(Waiting how, Deadline deadline, const Attempt<Result>& attempt) {
    absl::Status last;  // Why there is another attempt.
    while (true) {
      const absl::StatusOr<absl::Duration> timeout = AttemptTimeout(deadline, last);
      if (!timeout.ok()) co_return timeout.status();
      const CallOptions call = {.timeout = *timeout, .repeat = Repeat::kAlways};
      Result result = co_await attempt(call);
      last = StatusOf(result);
      // No number of threads bounds asynchronous calls, so a burst of them can fill the member's queue.
      const bool is_crowded_out = how == Waiting::kSuspend && last.message() == "etcdserver: too many requests";
      if (!IsWorthAnotherTry(last) && !is_crowded_out) co_return result;
      if (IsNobodyThere(client_.core(), last) && !deadline.has_passed()) co_return result;
      const absl::Status paused = co_await Pause(how, deadline);
      if (!paused.ok()) co_return paused;
    }
  }
  // Makes one call of Kv::Commit, even if the recipe was called off.
  Step<TxnResponse> Commit(Waiting how, const Txn& txn, const CallOptions& call);
  Step<TxnResponse> TryCommit(Waiting how, const Txn& txn, Deadline deadline);
  absl::StatusOr<TxnResponse> TryCommit(const Txn& txn, Deadline deadline);
  absl::StatusOr<RangeResponse> TryGet(std::string_view key, const RangeOptions& options, Deadline deadline);

  // Blocks until the watch tells of something that `counts`; an answer without events says that the caller must look
  // anew.
  absl::StatusOr<WatchResponse> AwaitChange(
      std::string_view key, const WatchOptions& options, Deadline deadline,
      const std::function<bool(const WatchResponse&)>& counts = [](const WatchResponse&) { return true; });
  // REQUIRES: a session.
  Step<WatchResponse> AwaitChange(Waiting how, std::string_view key, const WatchOptions& options, Deadline deadline);

  // For a place that must be given up: as long as it is there it is in everybody's way, our own included, and no server
  // may be in reach when we leave it. `leave` takes it away, and bears being executed twice, and late. Abandon() does
  // nothing but remember it, one at a time; GiveUpWhatIsLeft() must follow. REQUIRES: a session.
  void Abandon(Txn leave, std::shared_ptr<const std::string> key = nullptr);
  // Tries once, without much patience, also when called off. When that fails it goes on in the background until it is
  // done or the session is lost, whatever becomes of this object; so long `key` is held. OK: nothing is left.
  Future<absl::Status> GiveUpWhatIsLeft(Waiting how);
  absl::Status GiveUpWhatIsLeft() { return GiveUpWhatIsLeft(Waiting::kBlock).Wait(); }
  // The same as long as Try() would, for who is to take a new place, and would lose it with the old one.
  Future<absl::Status> GiveUpWhatIsLeft(Waiting how, Deadline deadline);
  absl::Status GiveUpWhatIsLeft(Deadline deadline) { return GiveUpWhatIsLeft(Waiting::kBlock, deadline).Wait(); }
  bool has_left() const;

  // kFailedPrecondition "RECIPE: session is expired"; also what a put with a lease that is gone means.
  absl::Status Expired() const;
  // `why`: what was in the way, if it was not somebody else's hold.
  absl::Status TooLate(const absl::Status& why = absl::OkStatus()) const;
  absl::Status CalledOff() const;
  absl::Status NoAnswerFits() const;  // The server's answer does not fit the request.

  bool session_lost() const { return session_ != nullptr && session_->state() == SessionState::kLost; }
  Client& client() const { return client_; }
  const std::shared_ptr<SessionCore>& session() const { return session_; }
  const std::string& recipe() const { return recipe_; }

 private:
  // Shared with what goes on in the background.
  struct Left {
    Txn leave;
    std::shared_ptr<const std::string> key;
    std::atomic<bool> in_background = false;
    std::atomic<bool> is_gone = false;
  };

  static const absl::Status& StatusOf(const absl::Status& status) { return status; }
  template <typename T>
  static const absl::Status& StatusOf(const absl::StatusOr<T>& result) {
    return result.status();
  }
  // How long one attempt may take; an error if there may be none. `last`: how the one before it ended.
  absl::StatusOr<absl::Duration> AttemptTimeout(Deadline deadline, const absl::Status& last) const;
  // Forgets `watcher`, and turns its result into that of AwaitChange().
  absl::StatusOr<WatchResponse> EndWait(Watcher* watcher, absl::StatusOr<WatchResponse> next);
  // Between attempts that failed at once.
  Future<absl::Status> Pause(Waiting how, Deadline deadline);
  Future<absl::Status> GiveUp(Waiting how, const CallOptions& call);
  // Gives up `left`, however often that must be sent, unless the session is lost first. Holds its key until then.
  static void Insist(const std::shared_ptr<Core>& core, const std::shared_ptr<SessionCore>& session,
                     const std::shared_ptr<Left>& left);
  bool IsCalledOff() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) { return called_off_; }

  Client& client_;
  const std::shared_ptr<SessionCore> session_;
  const std::string recipe_;

  mutable absl::Mutex mu_;
  bool called_off_ ABSL_GUARDED_BY(mu_) = false;
  std::set<Watcher*> waiting_on_ ABSL_GUARDED_BY(mu_);
  std::shared_ptr<Left> left_ ABSL_GUARDED_BY(mu_);  // Null: nothing was ever left.
};

}  // namespace keel::client
