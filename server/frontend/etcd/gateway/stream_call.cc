#include "server/frontend/etcd/gateway/stream_call.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "base/errors.h"
#include "server/frontend/etcd/gateway/errors.h"

namespace keel::server {

void StreamCall::Start() {
  absl::StatusOr<std::optional<std::string>> first = parts_.codec.Next(*route_.descriptor->input_type(), &rest_);
  if (!first.ok()) return TakeDone()(ErrorResponse(first.status()));
  if (absl::Status status = CheckRequest(parts_, headers_, first->value_or("")); !status.ok()) {
    return TakeDone()(StreamErrorResponse(status));
  }
  const RpcMethod* const method = parts_.methods.Find(route_.method);
  if (method == nullptr) return TakeDone()(StreamErrorResponse(parts_.methods.Unknown(route_.method)));
  if (!parts_.open.Add(this, weak_from_this())) return TakeDone()(ErrorResponse(errors::kStopped()));
  // A call that streams only answers has one request, which may be empty.
  if (!method->client_streams) {
    if (!first->has_value()) first->emplace();
    rest_ = {};
    if (input_ != nullptr) input_->Discard();
  }
  const bool offered = first->has_value();
  call_->Next();
  call_->Begin(shared_from_this(), method, *std::move(first));
  if (!offered) SendNext();
}

StreamCall::Done StreamCall::TakeDone() {
  absl::MutexLock lock(&mu_);
  return std::exchange(done_, nullptr);
}

void StreamCall::SendNext() {
  absl::StatusOr<std::optional<std::string>> next = parts_.codec.Next(*route_.descriptor->input_type(), &rest_);
  if (!next.ok()) return EndRequests();
  if (!next->has_value()) return input_ != nullptr ? AwaitInput() : EndRequests();
  if (absl::Status status = CheckRequest(parts_, headers_, **next); !status.ok()) {
    return call_->Cancel(std::move(status));
  }
  call_->Offer(**std::move(next));
}

void StreamCall::AwaitInput() {
  input_->Next([self = shared_from_this()](std::optional<std::string> text) {
    self->parts_.workers.Run([self, text = std::move(text)]() mutable {
      if (!text.has_value()) return self->EndRequests();
      self->body_ = *std::move(text);
      self->rest_ = self->body_;
      self->SendNext();
    });
  });
}

void StreamCall::EndRequests() {
  if (input_ != nullptr) input_->Discard();
  call_->EndOffers();
}

void StreamCall::Next(Piece piece) {
  std::optional<std::string> ready;
  bool ended;
  {
    absl::MutexLock lock(&mu_);
    ready = std::exchange(first_, std::nullopt);
    if (!ready.has_value()) held_ = nullptr;
    ended = status_.has_value();
    if (!ready.has_value()) piece_ = std::move(piece);
  }
  if (ready.has_value()) return piece(std::move(ready));
  if (ended) return DeliverEnd();
  call_->Next();
}

void StreamCall::OnAnswer(std::string wire, std::shared_ptr<const void> held) {
  absl::StatusOr<std::string> json = parts_.codec.ToJson(*route_.descriptor->output_type(), wire);
  if (!json.ok()) return call_->Cancel(json.status());
  std::string line = absl::StrCat("{\"result\":", *json, "}\n");
  Done done;
  Piece piece;
  {
    absl::MutexLock lock(&mu_);
    held_ = std::move(held);
    done = std::exchange(done_, nullptr);
    if (done != nullptr) {
      first_ = std::move(line);
    } else {
      piece = std::exchange(piece_, nullptr);
    }
  }
  if (done == nullptr) return piece(std::move(line));
  done({.status = 200, .headers = {{"Content-Type", "application/json"}}, .rest = shared_from_this()});
}

void StreamCall::OnEnd(const absl::Status& status) {
  {
    absl::MutexLock lock(&mu_);
    status_ = status;
  }
  DeliverEnd();
  parts_.open.Remove(this);
}

void StreamCall::DeliverEnd() {
  Done done;
  Piece piece;
  absl::Status status;
  {
    absl::MutexLock lock(&mu_);
    done = std::exchange(done_, nullptr);
    piece = std::exchange(piece_, nullptr);
    if (done == nullptr && piece == nullptr) return;
    if (!std::exchange(error_told_, true)) status = *status_;
  }
  if (done != nullptr && status.ok()) {
    return done({.status = 200, .headers = {{"Content-Type", "application/json"}}, .rest = shared_from_this()});
  }
  if (done != nullptr) return done(StreamErrorResponse(status));
  if (status.ok()) return piece(std::nullopt);
  piece(StreamErrorLine(status));
}

}  // namespace keel::server
