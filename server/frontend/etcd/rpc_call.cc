#include "server/frontend/etcd/rpc_call.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "server/frontend/etcd/trace/request_observer.h"
#include "server/store/guard/client_shares.h"
#include "storage/state/namespace_errors.h"

namespace keel::server {
namespace {

// Those that count as large, and what a method's may take together.
constexpr size_t kLargeAnswerBytes = 512u << 10;
constexpr size_t kLargeAnswersBytesMax = 128u << 20;

}  // namespace

Call ReadCall(const ServerCall& call, const Member& member, RpcKind kind) {
  return ReadCall(call, member, kind, member.clock->Now());
}

Call ReadCall(const ServerCall& call, const Member& member, RpcKind kind, absl::Time now) {
  const RpcHeaders& headers = call.headers();
  Call read;
  if (headers.timeout.has_value()) read.client_deadline = now + *headers.timeout;
  read.deadline = std::min(read.client_deadline, now + member.limits.request_timeout);
  read.requires_leader = headers.has_leader == "true";
  read.sends_tails = call.sends_tails();
  if (headers.client_api_version.has_value()) read.client_api_version = *headers.client_api_version;
  if (member.metrics != nullptr) member.metrics->ClientCalled(kind, read.client_api_version);
  read.origin = headers.origin.get();
  return read;
}

RpcRecord::RpcRecord(const Member* member, RpcName name, RpcKind kind)
    : member_(member), name_(name), kind_(kind), started_(member->clock->Now()) {
  if (member_->metrics != nullptr) member_->metrics->RpcStarted(name_.service, name_.method, kind_);
}

void RpcRecord::Received(size_t bytes) {
  if (member_->metrics != nullptr) member_->metrics->MessageReceived(name_.service, name_.method, bytes);
}

void RpcRecord::Sent(size_t bytes) {
  if (member_->metrics != nullptr) member_->metrics->MessageSent(name_.service, name_.method, bytes);
}

TimeInterval RpcRecord::Handled(const absl::Status& status) {
  const TimeInterval interval{.began = started_, .ended = member_->clock->Now()};
  if (member_->metrics != nullptr) {
    member_->metrics->RpcHandled(name_.service, name_.method, kind_, status.code(), interval.length());
  }
  return interval;
}

absl::Status ParseMessage(const std::string& bytes, google::protobuf::MessageLite* message) {
  if (message->ParseFromString(bytes)) return absl::OkStatus();
  return absl::InternalError(absl::StrCat("grpc: error unmarshalling request: not a ", message->GetTypeName()));
}

std::shared_ptr<ReplyBudget> NewAnswerBudget() {
  return std::make_shared<ReplyBudget>(ReplyBudget::Options{.total_bytes = kLargeAnswersBytesMax});
}

bool CountUntilSent(ReplyBudget* answers, Payload* answer) {
  const size_t bytes = answer->size();
  if (bytes <= kLargeAnswerBytes || answer->held != nullptr || answer->tail != nullptr) return true;
  answer->held = answers->TakeNow(bytes);
  return answer->held != nullptr;
}

void ExchangeBase::Run(std::unique_ptr<ExchangeBase> exchange, std::string* bytes) {
  ExchangeBase& self = *exchange;
  self.request_bytes_ = bytes->size();
  self.record_.Received(bytes->size());
  if (absl::Status status = self.Parse(bytes); !status.ok()) return self.Fail(std::move(status));
  self.read_ = ReadCall(*self.call_, *self.base_.member, RpcKind::kUnary, self.record_.started());
  if (absl::Status status = self.base_.admission->Admit(self.read_, self.Class()); !status.ok())
    return self.Fail(std::move(status));
  self.guard_.emplace(&self.base_, self.name_, &self.call_->headers(), self.RequestNeeds());
  auto go_on = [&self, exchange = std::move(exchange)](const absl::Status& allowed) mutable {
    if (!allowed.ok()) {
      if (storage::IsOverLimit(allowed)) self.record_.RestartClock();
      absl::Status refusal = self.Form(self.base_.member->limits);
      refusal.Update(allowed);
      self.guard_->Audit(refusal);
      return self.Fail(std::move(refusal));
    }
    self.read_.identity = self.guard_->identity();
    self.read_.timeline = &self.timeline_;
    EndStage(*self.base_.member, &self.timeline_, RequestTimeline::Stage::kAdmit);
    self.Handle(std::move(self.read_),
                [exchange = std::move(exchange)](absl::Status status) { exchange->End(std::move(status)); });
  };
  self.guard_->Check(self.read_, self.request_bytes_, std::move(go_on));
}

void ExchangeBase::End(absl::Status status) {
  if (timeline_.is_handling()) EndStage(*base_.member, &timeline_, RequestTimeline::Stage::kHandle);
  const int64_t revision = status.ok() ? Examine(&*guard_) : 0;
  // An error, too, may tell something of the state.
  if (absl::Status allowed = guard_->CheckAgain(); !allowed.ok()) status = std::move(allowed);
  guard_->Audit(status, revision);
  if (!status.ok()) {
    base_.rates->CountAnswer(status, base_.member->clock->Now());
    return Fail(std::move(status));
  }
  Payload payload = Answer();
  // By this clients know that a write may or may not have been carried out.
  if (!CountUntilSent(&answers_, &payload)) return Fail(absl::UnavailableError("etcdserver: request timed out"));
  record_.Sent(payload.size());
  Record(status, payload.size(), revision);
  call_->Finish(std::move(status), std::move(payload));
}

void ExchangeBase::Fail(absl::Status status) {
  // etcd's Go client logs in whenever it opens a watch stream, and gives the watch up if the login fails with a text
  // that it knows. With any other text it goes by the code, and tries again.
  if (absl::IsUnavailable(status) && std::string_view(name_.method) == "Authenticate") {
    status = absl::UnavailableError(absl::StrCat(status.message(), "; try to log in again"));
  }
  Record(status);
  call_->Finish(std::move(status));
}

void ExchangeBase::Record(const absl::Status& status, size_t response_bytes, int64_t revision) {
  const TimeInterval interval = record_.Handled(status);
  if (base_.observer == nullptr || !base_.observer->Wants(interval.length())) return;
  const auth::Identity* const caller = guard_.has_value() ? guard_->identity().get() : nullptr;
  base_.observer->Observe({.service = name_.service,
                           .method = name_.method,
                           .headers = call_->headers(),
                           .status = status,
                           .interval = interval,
                           .timeline = &timeline_,
                           .needs = guard_.has_value() ? &guard_->needs() : nullptr,
                           .user = caller != nullptr ? std::string_view(caller->user()) : std::string_view(),
                           .request_bytes = request_bytes_,
                           .response_bytes = response_bytes,
                           .revision = revision});
}

bool AdmitWaiter(const ApiBase& base, const Call& call, size_t request_bytes, bool makes_lease, Done* done) {
  const std::string holder = base.shares->HolderOf(call.identity.get(), call.origin);
  absl::StatusOr<FairShare::Ticket> ticket = makes_lease ? base.shares->leases().Take(holder) : FairShare::Ticket();
  if (ticket.ok()) ticket = base.shares->waiters().Take(holder, UnitsFor(request_bytes));
  if (!ticket.ok()) {
    (*done)(ticket.status());
    return false;
  }
  *done = [ticket = *ticket, done = std::move(*done)](absl::Status status) mutable { done(std::move(status)); };
  return true;
}

void Patience::SetPending(std::shared_ptr<PendingCall> pending) {
  {
    absl::MutexLock lock(&mu_);
    pending_ = pending;
  }
  if (cancelled_->load(std::memory_order_acquire) && pending != nullptr) pending->Cancel();
}

void Patience::OnClosed() {
  cancelled_->store(true, std::memory_order_release);
  std::shared_ptr<PendingCall> pending;
  {
    absl::MutexLock lock(&mu_);
    pending = std::move(pending_);
  }
  if (pending != nullptr) pending->Cancel();
}

}  // namespace keel::server
