#include "client/src/tenure.h"

#include <atomic>
#include <utility>

#include "absl/strings/escaping.h"
#include "base/status_macros.h"
#include "client/src/unary_call.h"
#include "client/src/watch_stream.h"

namespace keel::client {
namespace {

constexpr absl::Duration kObserveAfter = absl::Milliseconds(200);
constexpr absl::Duration kObserveAgainAfter = absl::Milliseconds(500);
// Neither the application's calls in flight nor its min_revision may keep a holder from reading its key.
constexpr CallTraits kTenureRead = {.call_class = CallClass::kRepeatable, .is_write = false, .counts = false};

}  // namespace

// Observes one grant. Thread-safe. Its watch and its hook keep it alive until End().
class Tenure::Lookout : public std::enable_shared_from_this<Lookout> {
 public:
  Lookout(Core& core, std::shared_ptr<SessionCore> session, Claim claim)
      : core_(core.shared_from_this()), session_(std::move(session)), claim_(std::move(claim)) {}

  // Replaces the watch after `delay`.
  void WatchAfter(absl::Duration delay) {
    absl::MutexLock lock(&mu_);
    if (ended_) return;
    core_->timers().Cancel(timer_);
    timer_ = core_->timers().Schedule(delay, [self = shared_from_this()](TimerThread::Outcome outcome) {
      if (outcome == TimerThread::Outcome::kFired) self->core_->recipe_thread().Post([self] { self->Watch(); });
    });
  }

  void End() {
    absl::MutexLock lock(&mu_);
    if (std::exchange(ended_, true)) return;
    core_->timers().Cancel(timer_);
    if (watch_ != nullptr) std::exchange(watch_, nullptr)->Cancel();
    if (hook_ != 0) session_->RemoveRecoveryHook(hook_);
  }

  bool is_lost() const { return lost_; }

 private:
  bool IsOver() {
    if (session_->state() == SessionState::kLost) End();
    absl::MutexLock lock(&mu_);
    return ended_;
  }

  void Watch() {
    if (IsOver()) return;
    const auto self = shared_from_this();
    std::shared_ptr<WatchStream> watch = WatchStream::Start(
        core_, claim_.key, {.without_puts = true, .created_notify = true},
        [self](const absl::StatusOr<WatchResponse>& next) { self->Notice(next); }, WatchStream::Consumer::kHolder);
    absl::MutexLock lock(&mu_);
    if (ended_) return watch->Cancel();
    if (watch_ != nullptr) watch_->Cancel();
    watch_ = std::move(watch);
    // A member that has left renewals unanswered may also be silent on the watch.
    if (hook_ == 0) hook_ = session_->AddRecoveryHook([self] { self->WatchAfter(absl::ZeroDuration()); });
  }

  void Notice(const absl::StatusOr<WatchResponse>& next) {
    if (!next.ok()) {
      WatchAfter(kObserveAgainAfter);  // While watches are refused, the key is polled.
    } else if (next->canceled) {
      return;  // The error follows.
    } else if (!next->events.empty() && next->events.back().kv.mod_revision > claim_.token) {
      return Lose();  // A member that lags can also report the end of an earlier grant, which the read sorts out.
    }
    Read();
  }

  // The read is linearizable, so it covers all that happened before the stream began.
  void Read() {
    if (IsOver()) return;
    Txn read = Txn().Then(Get(claim_.key));
    if (!claim_.rivals.empty()) {
      read.Then(
          Get(claim_.rivals, {.prefix = true, .limit = 1, .keys_only = true, .max_create_revision = claim_.token - 1}));
    }
    StartCall<&Connection::kv, &etcdserverpb::KV::Stub::AsyncTxn, TxnResponse>(
        *core_, kTenureRead, {.require_leader = true, .fail_fast = true},
        [&](etcdserverpb::TxnRequest* request) {
          KEEL_RETURN_IF_ERROR(ToProto(read, request));
          return core_->key_prefix().Enter(request);
        },
        kByFromProto, [self = shared_from_this()](const absl::StatusOr<TxnResponse>& answer) { self->Judge(answer); });
  }

  void Judge(const absl::StatusOr<TxnResponse>& answer) {
    if (!answer.ok() || answer->responses.empty() || !answer->responses.front().is_range() ||
        !answer->responses.back().is_range()) {
      return WatchAfter(kObserveAgainAfter);
    }
    const std::vector<KeyValue>& own = answer->responses.front().range().kvs;
    if (own.empty() || own[0].create_revision != claim_.token) return Lose();
    // After a restore that keeps revisions, another session can create the same key at the same revision.
    if (own[0].lease != 0 && own[0].lease != session_->lease()) return Lose();
    if (!claim_.rivals.empty() && !answer->responses.back().range().kvs.empty()) Lose();
  }

  void Lose() {
    if (IsOver()) return;
    lost_ = true;
    End();
    core_->Log(absl::LogSeverity::kError, "the holder of the key ", absl::CHexEscape(claim_.key),
               " is deposed: the key was deleted, or the cluster was rolled back");
    session_->RenewNow();  // The lease may have gone too.
  }

  const std::shared_ptr<Core> core_;
  const std::shared_ptr<SessionCore> session_;
  const Claim claim_;
  std::atomic<bool> lost_ = false;

  absl::Mutex mu_;  // It is taken before the locks of the watch, the session and the timers.
  bool ended_ ABSL_GUARDED_BY(mu_) = false;
  TimerThread::Id timer_ ABSL_GUARDED_BY(mu_);
  std::shared_ptr<WatchStream> watch_ ABSL_GUARDED_BY(mu_);
  uint64_t hook_ ABSL_GUARDED_BY(mu_) = 0;
};

Tenure::Tenure(Core& core, std::shared_ptr<SessionCore> session) : core_(core), session_(std::move(session)) {}

void Tenure::Begin(Claim claim) {
  End();
  lookout_ = std::make_shared<Lookout>(core_, session_, std::move(claim));
  lookout_->WatchAfter(kObserveAfter);
}

void Tenure::End() {
  if (lookout_ != nullptr) lookout_->End();
}

bool Tenure::is_lost() const { return lookout_ != nullptr && lookout_->is_lost(); }

Compare Tenure::IsOwner(const std::string& key, int64_t token) const {
  // A restore ends the session, and with it the lookout, but may leave the key as that of a waiter.
  const bool is_over = token == 0 || is_lost() || session_->state() == SessionState::kLost;
  // A key that does not exist has a create_revision of 0, and no key has a lower one.
  return CreateRevisionOf(key) == (is_over ? -1 : token);
}

Txn Tenure::Release(const std::string& key, int64_t token) const {
  Txn release = Txn().If(CreateRevisionOf(key) == token).Then(Delete(key));
  if (is_lost()) release.If(LeaseOf(key) == session_->lease());
  return release;
}

}  // namespace keel::client
