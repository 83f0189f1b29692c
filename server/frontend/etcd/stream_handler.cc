#include "server/frontend/etcd/stream_handler.h"

#include "server/cluster/stopped.h"
#include "server/frontend/etcd/trace/request_observer.h"

namespace keel::server {

bool StreamHandler::Open(CallClass call_class, size_t request_bytes) {
  call_->Listen(shared_from_this());
  monitor_id_ = base_.monitor->Add(std::static_pointer_cast<OpenStream>(shared_from_this()), read_.requires_leader);
  const absl::Status admitted = base_.admission->Admit(read_, call_class);
  const absl::StatusOr<FairShare::Ticket> ticket =
      admitted.ok() ? base_.shares->streams().Take(HolderOfCall(base_, headers()), UnitsFor(request_bytes)) : admitted;
  ticket_ = ticket.value_or(nullptr);
  if (!ticket.ok()) End(ticket.status());
  return ticket.ok();
}

void StreamHandler::Guard(std::shared_ptr<const void> request, size_t request_bytes, Needs needs,
                          absl::AnyInvocable<void(const Call&)> serve) {
  request_ = std::move(request);
  guard_.emplace(&base_, name_, &call_->headers(), std::move(needs));
  auto go_on = [this, self = shared_from_this(), serve = std::move(serve)](absl::Status allowed) mutable {
    guard_->Audit(allowed);
    if (!allowed.ok()) return End(std::move(allowed));
    serve(read_);
  };
  guard_->Check(read_, request_bytes, std::move(go_on));
}

bool StreamHandler::Send(Payload message, bool more_follows) {
  {
    absl::MutexLock lock(&mu_);
    if (ending_) return false;
  }
  if (absl::Status allowed = guard_.has_value() ? guard_->CheckAgain() : absl::OkStatus(); !allowed.ok()) {
    guard_->Audit(allowed);
    End(std::move(allowed));
    return false;
  }
  record_.Sent(message.size());
  return call_->Send(std::move(message), more_follows);
}

void StreamHandler::WhenCaughtUp(absl::AnyInvocable<void()> then) {
  if (base_.member->HasCaughtUp()) return then();
  const absl::Time deadline = base_.member->clock->Now() + base_.member->limits.request_timeout;
  base_.member->start_gate->Await(base_.member->node, deadline,
                                  [self = shared_from_this(), then = std::move(then)](absl::Status status) mutable {
                                    {
                                      absl::MutexLock lock(&self->mu_);
                                      if (self->ending_) return;
                                    }
                                    if (status.ok()) return then();
                                    // Tried again as long as the client waits, but in attempts, so that who has gone is
                                    // soon forgotten.
                                    if (absl::IsDeadlineExceeded(status)) return self->WhenCaughtUp(std::move(then));
                                    self->End(absl::IsUnavailable(status) ? ServerStopped() : std::move(status));
                                  });
}

void StreamHandler::End(absl::Status status) {
  {
    absl::MutexLock lock(&mu_);
    if (std::exchange(ending_, true)) return;
  }
  OnEnding();
  const TimeInterval interval = record_.Handled(status);
  if (base_.observer != nullptr) {
    base_.observer->Observe(
        {.service = name_.service, .method = name_.method, .headers = headers(), .status = status, .interval = interval});
  }
  call_->Finish(std::move(status));
}

void StreamHandler::OnClosed() {
  End(CancelStatus());
  base_.monitor->Remove(monitor_id_);
}

}  // namespace keel::server
