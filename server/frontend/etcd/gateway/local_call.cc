#include "server/frontend/etcd/gateway/local_call.h"

#include <utility>

#include "absl/time/time.h"
#include "base/errors.h"

namespace keel::server {

LocalCall::LocalCall(RunQueue* workers, RpcHeaders headers) : ServerCall(std::move(headers)), strand_(workers) {}

template <typename Change>
void LocalCall::Post(Change change) {
  strand_.Run([self = shared_from_this(), change = std::move(change)]() mutable {
    change(self.get());
    self->Pump();
  });
}

void LocalCall::Begin(std::shared_ptr<Caller> caller, const RpcMethod* method, std::optional<std::string> first) {
  Post([caller = std::move(caller), method, first = std::move(first)](LocalCall* self) mutable {
    self->caller_ = std::move(caller);
    if (self->end_.has_value()) return;
    self->LimitTime();
    if (method->client_streams) self->offered_ = std::move(first);
    method->serve(self->shared_from_this(), method->client_streams ? std::string() : *std::move(first));
  });
}

void LocalCall::LimitTime() {
  if (!headers().timeout.has_value()) return;
  timer_ = Scheduler::Real().After(*headers().timeout, [weak = weak_from_this()] {
    const auto self = weak.lock();
    if (self != nullptr) self->Cancel(absl::DeadlineExceededError("context deadline exceeded"));
  });
}

void LocalCall::Offer(std::string message) {
  Post([message = std::move(message)](LocalCall* self) mutable { self->offered_ = std::move(message); });
}

void LocalCall::EndOffers() {
  Post([](LocalCall* self) { self->offers_end_ = true; });
}

void LocalCall::Next() {
  Post([](LocalCall* self) { self->next_ = true; });
}

void LocalCall::Cancel(absl::Status status) {
  Post([status = std::move(status)](LocalCall* self) mutable {
    // Without the answers that wait, an end that was good is none.
    if (!self->end_.has_value() || !self->answers_.empty()) self->end_ = std::move(status);
    self->answers_.clear();
  });
}

void LocalCall::Listen(std::shared_ptr<CallHandler> handler) { handler_ = std::move(handler); }

void LocalCall::Read() {
  Post([](LocalCall* self) { self->read_ = true; });
}

bool LocalCall::Send(Payload message, bool /*more_follows*/) {
  Post([message = std::move(message)](LocalCall* self) mutable {
    if (self->end_.has_value()) return;
    self->answers_.push_back(std::move(message));
    self->wants_room_ = true;
  });
  return false;
}

void LocalCall::Finish(absl::Status status, std::optional<Payload> last) {
  Post([status = std::move(status), last = std::move(last)](LocalCall* self) mutable {
    if (self->end_.has_value()) return;
    if (last.has_value()) self->answers_.push_back(*std::move(last));
    self->end_ = std::move(status);
  });
}

void LocalCall::Abort() { Cancel(errors::kStopped()); }

void LocalCall::Pump() {
  PumpRequests();
  PumpAnswers();
  if (!end_.has_value() || !answers_.empty() || caller_ == nullptr) return;
  Scheduler::Real().Cancel(timer_);
  MarkOver();
  if (const auto handler = std::exchange(handler_, nullptr)) handler->OnClosed();
  std::exchange(caller_, nullptr)->OnEnd(*end_);
}

void LocalCall::PumpRequests() {
  if (!read_ || handler_ == nullptr || end_.has_value()) return;
  const std::shared_ptr<CallHandler> handler = handler_;
  if (offered_.has_value()) {
    read_ = false;
    handler->OnMessage(*std::exchange(offered_, std::nullopt));
    caller_->OnTaken();
  } else if (offers_end_) {
    read_ = false;
    handler->OnHalfClose();
  }
}

void LocalCall::PumpAnswers() {
  if (!next_ || answers_.empty() || caller_ == nullptr) return;
  next_ = false;
  Payload answer = std::move(answers_.front());
  answers_.pop_front();
  std::shared_ptr<const void> held = std::move(answer.held);
  caller_->OnAnswer(std::move(answer).ToString(), std::move(held));
  const std::shared_ptr<CallHandler> handler = handler_;
  if (answers_.empty() && std::exchange(wants_room_, false) && handler != nullptr) handler->OnRoom();
}

}  // namespace keel::server
