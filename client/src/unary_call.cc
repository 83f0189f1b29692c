#include "client/src/unary_call.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "base/clock.h"
#include "base/grpc_deadline.h"
#include "base/grpc_status.h"
#include "client/src/connect_error.h"
#include "client/src/response_parsing.h"

namespace keel::client {
namespace {

// A wait for a connection cannot be cancelled, so it is cut into pieces: what Shutdown() may have to wait for. The same
// holds for the pause before another attempt, for calls that can be cancelled.
constexpr absl::Duration kConnectSlice = absl::Milliseconds(100);
// How much later than its deadline gRPC may end an attempt.
constexpr absl::Duration kOverdueAfter = absl::Milliseconds(500);
// Answers take a fraction of it, and so does an election.
constexpr absl::Duration kDelayedAfter = absl::Milliseconds(500);
// Every change of users and roles outdates a JWT, so one more login is not always enough.
constexpr int kRejectedTokensMax = 10;
// A member that is behind gets so long to catch up when there are others to ask.
constexpr absl::Duration kCatchUpMax = absl::Milliseconds(500);
constexpr char kFutureRevision[] = "etcdserver: mvcc: required revision is a future revision";
constexpr size_t kTraceHeaderBytesMax = 512;

}  // namespace

absl::Status CheckMinRevision(const Core& core, const CallOptions& options, int64_t revision) {
  const int64_t least = std::max(options.min_revision, core.options().min_revision);
  if (revision >= least) return absl::OkStatus();
  return absl::OutOfRangeError(
      absl::StrCat("the read must see revision ", least, ", but the cluster is at revision ", revision));
}

CallBase::CallBase(std::shared_ptr<Core> core, const CallTraits& traits, const CallOptions& options)
    : core_(std::move(core)), traits_(traits), options_(options) {}

void CallBase::Start() {
  const absl::Time now = Clock::Real().Now();
  started_ = now;
  const absl::Duration usual = core_->options().timeout;
  deadline_ = now + options_.timeout.value_or(traits_.is_stream ? absl::InfiniteDuration() : usual);
  retry_until_ = traits_.is_stream ? std::min(deadline_, now + usual) : deadline_;
  if (traits_.purpose == Purpose::kReadKeys) {
    oldest_acceptable_ = std::max(options_.min_revision, core_->OldestAcceptable());
  }
  if (traits_.counts) {
    counted_ = core_->Enter();
    if (!counted_) {
      return End(absl::ResourceExhaustedError(
          absl::StrCat(core_->options().in_flight_max,
                       " calls are under way, as many as ClientOptions::in_flight_max allows; wait for some to end")));
    }
  }
  context_.emplace();  // Of the first attempt; nobody can cancel it yet.
  registered_ = core_->Register(this);
  if (!registered_) return End(Core::ClosedError());
  StartSpan();
  if (options_.cancel.stop_possible()) on_cancel_.emplace(options_.cancel, [this] { CancelFromCaller(); });
  Attempt(now);
}

void CallBase::StartSpan() {
  const Hooks& hooks = core_->options().hooks;
  if (hooks.start_span != nullptr) span_ = hooks.start_span(method_name(), options_.traceparent);
  if (span_.traceparent.empty()) span_.traceparent = options_.traceparent;
  // These headers often come from the application's own callers, and gRPC aborts the process on an illegal one.
  for (std::string* header : {&span_.traceparent, &span_.tracestate}) {
    if (header->size() <= kTraceHeaderBytesMax && std::ranges::all_of(*header, absl::ascii_isprint)) continue;
    core_->Log(absl::LogSeverity::kWarning, "a trace header is not sent: it must be printable ASCII of at most ",
               kTraceHeaderBytesMax, " bytes");
    header->clear();
  }
}

void CallBase::Report(const absl::Status& status) const {
  const Hooks& hooks = core_->options().hooks;
  if (hooks.on_call == nullptr && span_.on_end == nullptr) return;
  if (!registered_ && core_->stopping()) return;  // The Client may be gone, and with it what the hooks refer to.
  CallReport report = {
      .method = method_name(), .status = status, .attempts = attempts_ + rejected_tokens_ + catch_ups_};
  if (route_.connection != nullptr) report.endpoint = route_.connection->endpoint;
  if (registered_) report.duration = Clock::Real().Now() - started_;
  if (span_.on_end != nullptr) span_.on_end(report);
  if (hooks.on_call != nullptr) hooks.on_call(report);
}

void CallBase::Attempt(absl::Time now) {
  if (traits_.has_token) {
    token_ = core_->tokens().Current();
    if (token_ == nullptr) return AwaitLogin();
  }
  if (catches_up_) {
    // On the same route.
  } else if (!options_.endpoint.empty()) {
    absl::StatusOr<Route> route = core_->PickExactly(options_.endpoint);
    if (!route.ok()) return End(route.status());
    route_ = *std::move(route);
  } else {
    const bool may_wait = traits_.purpose == Purpose::kReadKeys && !cancelled_ && now - started_ < retry_until_ - now;
    if (may_wait && core_->ReadAwaitsOrder(now)) return AttemptAfter(Core::kReadOrderPoll);
    route_ = tour_.Next(*core_, traits_.purpose);
  }
  if (++attempts_ + rejected_tokens_ + catch_ups_ > 1) {
    DropAttempt();
    const bool may_go_on = core_->ChangeUnlessStopping([this] { context_.emplace(); });
    if (!may_go_on) return End(Core::ClosedError());
  }
  if (cancelled_) return End(CancelledByCaller());

  const CallClass call_class = options_.repeat == Repeat::kAlways ? CallClass::kRepeatable : traits_.call_class;
  attempt_deadline_ = traits_.is_stream
                          ? deadline_
                          : now + AttemptTimeout(call_class, static_cast<int>(endpoint_count()), deadline_ - now);
  if (catches_up_ && endpoint_count() > 1) attempt_deadline_ = std::min(attempt_deadline_, now + kCatchUpMax);
  is_overdue_ = false;
  overdue_at_ = absl::ToUnixNanos(attempt_deadline_ + kOverdueAfter);
  if (attempt_deadline_ < absl::InfiniteFuture()) context_->set_deadline(GrpcDeadlineIn(attempt_deadline_ - now));
  if (options_.require_leader || catches_up_) context_->AddMetadata("hasleader", "true");
  if (token_ != nullptr && !token_->empty()) context_->AddMetadata("token", *token_);
  if (!span_.traceparent.empty()) context_->AddMetadata("traceparent", span_.traceparent);
  if (!span_.tracestate.empty()) context_->AddMetadata("tracestate", span_.tracestate);
  ConnectOrSend();
}

void CallBase::AwaitLogin() {
  core_->tokens().AwaitLogin([this](const absl::Status& login) {
    if (cancelled_) return End(CancelledByCaller());
    const absl::Time now = Clock::Real().Now();
    const bool is_final = !login.ok() && !IsLoginWorthRepeating(login);
    if (!is_final && now < retry_until_) {
      if (login.ok()) return Attempt(now);
      if (options_.wait_for_ready || !absl::IsUnavailable(login)) return AttemptAfter(kConnectSlice);
    }
    std::string text(login.ok() ? "no answer to the login in time" : login.message());
    if (const std::string why = core_->why_no_leader(); login.ok() && !why.empty()) absl::StrAppend(&text, "; ", why);
    if (traits_.is_write && maybe_executed_) return End(absl::UnknownError(text));
    if (!is_final) return End(absl::UnavailableError(text));
    // kUnknown would say that the call may have been executed.
    End(absl::IsUnknown(login) ? absl::InvalidArgumentError(text) : login);
  });
}

void CallBase::ConnectOrSend() {
  grpc::Channel& channel = *route_.connection->channel;
  const grpc_connectivity_state state = channel.GetState(true);
  // A channel that has just failed refuses at once, and says why.
  if (state == GRPC_CHANNEL_READY || state == GRPC_CHANNEL_TRANSIENT_FAILURE || state == GRPC_CHANNEL_SHUTDOWN) {
    connecting_ = false;
    return Send(*route_.connection, &*context_);
  }
  connecting_ = true;
  const absl::Duration slice = std::min(attempt_deadline_ - Clock::Real().Now(), kConnectSlice);
  channel.NotifyOnStateChange(state, GrpcDeadlineIn(slice), route_.connection->queue, static_cast<QueueTag*>(this));
}

void CallBase::Done(bool ok) {
  if (connecting_) {
    if (core_->stopping()) return End(Core::ClosedError());
    if (cancelled_) return End(CancelledByCaller());
    if (Clock::Real().Now() < attempt_deadline_) return ConnectOrSend();
    return AttemptEnded(grpc::Status(grpc::StatusCode::DEADLINE_EXCEEDED, "no connection in time"), /*sent=*/false);
  }
  if (!Advance(ok)) return;
  if (std::exchange(is_response_malformed_, false)) status_ = MalformedResponse(*route_.connection);
  if (status_.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED) {
    // Newer versions of gRPC also fail a stream that is complete, and wrap the text.
    if (traits_.is_stream && !MayBeTruncated()) status_ = grpc::Status::OK;
    if (status_.error_message().ends_with("(Deadline Exceeded)")) status_ = {status_.error_code(), "Deadline Exceeded"};
  }
  // On a cancellation or a deadline gRPC discards the unread messages, but keeps an OK that the server has sent.
  if (status_.ok() && MayBeTruncated()) status_ = TruncationStatus();
  if (status_.ok()) return Answered();
  // The revision that is asked for may be one that this client has seen elsewhere.
  if (oldest_acceptable_ > 0 && status_.error_message() == kFutureRevision && is_serializable()) {
    return MemberIsBehind();
  }
  const bool sent = !route_.connection->FailedToConnect(*context_, status_);
  if (status_.error_code() == grpc::StatusCode::CANCELLED && core_->stopping()) return End(Core::ClosedError());
  if (status_.error_code() == grpc::StatusCode::CANCELLED && cancelled_) {
    maybe_executed_ = maybe_executed_ || sent;
    return End(CancelledByCaller());
  }
  if (status_.error_code() == grpc::StatusCode::CANCELLED && is_overdue_) {
    status_ = grpc::Status(grpc::StatusCode::DEADLINE_EXCEEDED, "Deadline Exceeded");
  }
  AttemptEnded(status_, sent);
}

grpc::Status CallBase::TruncationStatus() const {
  if (cancelled_ || core_->stopping()) return grpc::Status::CANCELLED;
  if (Clock::Real().Now() >= attempt_deadline_) return {grpc::StatusCode::DEADLINE_EXCEEDED, "Deadline Exceeded"};
  // An incomplete snapshot is reported by the check of its digest.
  return traits_.purpose == Purpose::kReadKeys ? MalformedResponse(*route_.connection) : grpc::Status::OK;
}

void CallBase::Answered() {
  const int64_t revision = AnsweredRevision();
  const bool is_too_old = revision < oldest_acceptable_ && !traits_.is_stream;
  if (is_too_old && is_serializable()) return MemberIsBehind();
  core_->Succeeded(route_);
  if (is_too_old) {
    if (const absl::Status reached = CheckMinRevision(*core_, options_, revision); !reached.ok()) return End(reached);
    core_->ResetRevision(revision);
  }
  // What the client asks for by itself, the application has not seen.
  if (traits_.counts) core_->NoteRevision(revision);
  End(absl::OkStatus());
}

// A linearizable read makes any member, of any version, wait until it has all that is committed.
void CallBase::MemberIsBehind() {
  set_serializable(false);
  const absl::Time now = Clock::Real().Now();
  catches_up_ = true;
  if (is_serializable() || now >= retry_until_) {
    return AttemptEnded(grpc::Status(grpc::StatusCode::UNAVAILABLE, "no time or no way to wait for it"), /*sent=*/true);
  }
  core_->NoteConnected();
  --attempts_;
  ++catch_ups_;
  Attempt(now);
}

void CallBase::AttemptEnded(const grpc::Status& status, bool sent) {
  overdue_at_ = kNever;
  const bool was_behind = std::exchange(catches_up_, false);
  if (was_behind) set_serializable(true);
  const std::string message = NameStranger(route_.connection->endpoint, status.error_message());
  const absl::Time now = Clock::Real().Now();
  if (sent) {
    tour_.Reached();
    core_->NoteConnected();
  } else {
    tour_.Refused(route_.connection->endpoint, message, now);
  }
  if (core_->tokens().Reject(token_, message) && MayBeRepeated() && rejected_tokens_ < kRejectedTokensMax) {
    ++rejected_tokens_;
    --attempts_;
    tour_ = Tour();
    return Attempt(now);
  }
  const AttemptResult result = {
      .code = static_cast<absl::StatusCode>(status.error_code()), .message = message, .sent = sent};
  const Decision decision = Decide(
      {
          .call_class = options_.repeat == Repeat::kAlways ? CallClass::kRepeatable : traits_.call_class,
          .is_write = traits_.is_write,
          .maybe_executed = maybe_executed_,
          .attempts = attempts_,
          .attempts_max = options_.endpoint.empty() && MayBeRepeated() ? traits_.attempts_max : 1,
          .endpoints = static_cast<int>(endpoint_count()),
          .fail_fast = options_.fail_fast,
          .unreachable_for = tour_.UnreachableFor(endpoint_count(), now),
          .patience = core_->Patience(options_),
          .remaining = retry_until_ - now,
          .jitter = core_->Jitter(),
      },
      result);
  if (decision.blame_endpoint) core_->Failed(route_);
  maybe_executed_ = maybe_executed_ || !SurelyNotExecuted(result);
  if (!decision.retry && was_behind && decision.blame_endpoint) {
    return End(
        absl::UnavailableError(absl::StrCat("endpoint ", route_.connection->endpoint, " has not reached revision ",
                                            oldest_acceptable_, ": ", Explanation(result))));
  }
  if (!decision.retry) return End(absl::Status(decision.code, Explanation(result)));
  core_->Log(absl::LogSeverity::kWarning, std::string(method_name()), " is retried, because attempt ", attempts_,
             " at ", route_.connection->endpoint, " failed: ", message);
  if (decision.delay <= absl::ZeroDuration()) return Attempt(now);
  AttemptAfter(decision.delay);
}

std::string CallBase::Explanation(const AttemptResult& last) const {
  std::string text = last.sent ? std::string(last.message) : tour_.Explanation(endpoint_count());
  if (last.sent && !MayLackLeader(last)) return text;
  if (const std::string why = core_->why_no_leader(); !why.empty()) absl::StrAppend(&text, "; ", why);
  return text;
}

void CallBase::AttemptAfter(absl::Duration delay) {
  const absl::Duration slice = on_cancel_ ? std::min(delay, kConnectSlice) : delay;
  core_->timers().Schedule(slice, [this, rest = delay - slice](TimerThread::Outcome outcome) {
    if (outcome == TimerThread::Outcome::kStopped) return End(Core::ClosedError());
    if (rest > absl::ZeroDuration() && !cancelled_) return AttemptAfter(rest);
    Attempt(Clock::Real().Now());  // Or the end, if it was cancelled.
  });
}

void CallBase::CancelFromCore() {
  if (context_) context_->TryCancel();
  OnCancel();
}

void CallBase::CancelIfOverdue(absl::Time now) {
  if (absl::ToUnixNanos(now) < overdue_at_ || !context_ || is_overdue_.exchange(true)) return;
  context_->TryCancel();
}

bool CallBase::IsDelayed(absl::Time now) const {
  return traits_.counts && !traits_.is_stream && now - started_ >= kDelayedAfter;
}

void CallBase::CancelFromCaller() {
  // While stopping, CancelFromCore does it.
  core_->ChangeUnlessStopping([this] {
    cancelled_ = true;
    if (context_) context_->TryCancel();
    OnCancel();
  });
}

absl::Status CallBase::CancelledByCaller() const {
  if (!traits_.is_write) return absl::CancelledError("cancelled by the caller");
  return absl::CancelledError(maybe_executed_ ? "cancelled by the caller after it was sent; it may have been executed"
                                              : "cancelled by the caller; it was not executed");
}

void CallBase::End(absl::Status status) {
  on_cancel_.reset();
  const std::shared_ptr<Core> core = core_;  // Outlives us for Unregister.
  if (counted_) core->Leave();               // Before Finish, which may start the next.
  Report(status);
  Finish(std::move(status));
  if (registered_) core->Unregister(this);
  delete this;
}

}  // namespace keel::client
