#include "server/frontend/etcd/rpc_call.h"

#include "absl/strings/str_cat.h"
#include "base/errors.h"
#include "server/frontend/etcd/etcd_errors.h"

namespace keel::server {
namespace {

// Those that count as large, and what a method's may take together.
constexpr size_t kLargeAnswerBytes = 512u << 10;
constexpr size_t kLargeAnswersBytesMax = 128u << 20;

// Has `answer` counted until it has left, if it is large and nobody counts it yet. False: there is no room for it.
bool CountUntilSent(ReplyBudget* answers, Payload* answer) {
  const size_t bytes = answer->size();
  if (bytes <= kLargeAnswerBytes || answer->held != nullptr || answer->tail != nullptr) return true;
  answer->held = answers->TakeNow(bytes);
  return answer->held != nullptr;
}

// Tells the store that the client of a unary call has left.
struct CancelOnClose final : CallHandler {
  void OnClosed() override { cancellation.Cancel(); }

  Cancellation cancellation;
};

// Words the error that ends a large reply in its middle.
class WordedTail final : public PayloadTail {
 public:
  explicit WordedTail(std::shared_ptr<PayloadTail> tail) : tail_(std::move(tail)) {}

  size_t size() const override { return tail_->size(); }
  void Next(PartDone done) override {
    tail_->Next([done = std::move(done)](absl::StatusOr<Payload> part) mutable {
      part.ok() ? done(std::move(part)) : done(InEtcdWords(part.status()));
    });
  }

 private:
  const std::shared_ptr<PayloadTail> tail_;
};

}  // namespace

RpcMethod ExchangeBase::Serve(EtcdFrontend* frontend, const EtcdMethod* method, Factory make) {
  const auto answers = std::make_shared<ReplyBudget>(ReplyBudget::Options{.total_bytes = kLargeAnswersBytesMax});
  auto serve = [shared = Shared{frontend, method, answers}, make](std::shared_ptr<ServerCall> call, std::string bytes) {
    Run(make(&shared, std::move(call)), &bytes);
  };
  return {.lasts = method->shape != EtcdMethod::Shape::kUnary, .serve = std::move(serve)};
}

void ExchangeBase::Run(std::unique_ptr<ExchangeBase> exchange, std::string* bytes) {
  ExchangeBase& self = *exchange;
  Caller caller = self.record_.Called(*self.call_);
  caller.request_bytes = self.request_bytes_ = bytes->size();
  caller.has_left = &self.call_->is_over();
  caller.timeline = &self.timeline_;
  caller.waits = self.shared_.method->shape != EtcdMethod::Shape::kUnary;
  if (caller.waits) {
    const auto on_close = std::make_shared<CancelOnClose>();
    caller.cancellation = {on_close, &on_close->cancellation};
    self.call_->Listen(on_close);
  }
  self.record_.Received(bytes->size());
  if (const absl::Status status = self.Parse(bytes); !status.ok()) return self.Fail(status);
  self.Execute(self.shared_.frontend, caller,
               [exchange = std::move(exchange)](const absl::Status& status) { exchange->End(status); });
}

void ExchangeBase::End(const absl::Status& status) {
  if (!status.ok()) return Fail(status);
  Payload payload = Answer();
  // By this clients know that a write may or may not have been carried out.
  if (!CountUntilSent(shared_.answers.get(), &payload)) return Fail(errors::kTimedOut());
  record_.Sent(payload.size());
  Record(status, payload.size());
  call_->Finish(status, std::move(payload));
}

void ExchangeBase::Fail(const absl::Status& why) {
  absl::Status status = InEtcdWords(why);
  // etcd's Go client logs in whenever it opens a watch stream, and gives the watch up if the login fails with a text
  // that it knows. With any other text it goes by the code, and tries again.
  if (absl::IsUnavailable(status) && std::string_view(shared_.method->name.method) == "Authenticate") {
    status = absl::UnavailableError(absl::StrCat(status.message(), "; try to log in again"));
  }
  if (timeline_.was_delayed) record_.RestartClock();
  Record(status);
  call_->Finish(std::move(status));
}

void ExchangeBase::Record(const absl::Status& status, size_t response_bytes) {
  const TimeInterval interval = record_.Handled(status);
  RequestObserver& observer = shared_.frontend->observer;
  if (!observer.Wants(interval.length())) return;
  const Needs needs = RequestNeeds();
  observer.Observe({.service = shared_.method->name.service,
                    .method = shared_.method->name.method,
                    .headers = call_->headers(),
                    .status = status,
                    .interval = interval,
                    .timeline = &timeline_,
                    .needs = &needs,
                    .user = timeline_.identity != nullptr ? std::string_view(timeline_.identity->user()) : "",
                    .request_bytes = request_bytes_,
                    .response_bytes = response_bytes,
                    .revision = status.ok() ? timeline_.revision : 0});
}

Caller ReadCaller(const RpcHeaders& headers, RpcName name, absl::Time now) {
  Caller caller{.name = name, .origin = headers.origin.get(), .requires_leader = headers.has_leader == "true"};
  constexpr std::string_view kBearer = "Bearer ";
  const std::optional<std::string>& token =
      headers.token.has_value() && !headers.token->empty() ? headers.token : headers.authorization;
  if (token.has_value()) caller.token = *token;
  if (caller.token.starts_with(kBearer)) caller.token.remove_prefix(kBearer.size());
  if (headers.timeout.has_value()) caller.client_deadline = now + *headers.timeout;
  if (headers.client_api_version.has_value()) caller.client_api_version = *headers.client_api_version;
  return caller;
}

RpcRecord::RpcRecord(EtcdFrontend* frontend, const EtcdMethod* method)
    : frontend_(*frontend), method_(*method), started_(frontend->store.clock().Now()) {
  frontend_.metrics.RpcStarted(method_.name.service, method_.name.method, method_.kind());
}

Caller RpcRecord::Called(const ServerCall& call) {
  Caller caller = ReadCaller(call.headers(), method_.name, started_);
  caller.sends_tails = call.sends_tails();
  frontend_.metrics.ClientCalled(method_.kind(), caller.client_api_version);
  return caller;
}

TimeInterval RpcRecord::Handled(const absl::Status& status) {
  const TimeInterval interval{.began = started_, .ended = frontend_.store.clock().Now()};
  frontend_.metrics.RpcHandled(method_.name.service, method_.name.method, method_.kind(), status.code(),
                               interval.length());
  return interval;
}

absl::Status ParseMessage(const std::string& bytes, google::protobuf::MessageLite* message) {
  if (message->ParseFromString(bytes)) return absl::OkStatus();
  return absl::InternalError(absl::StrCat("grpc: error unmarshalling request: not a ", message->GetTypeName()));
}

Payload ToPayload(WireReply& reply) {
  Payload payload = std::move(reply).ToPayload();
  if (payload.tail != nullptr) payload.tail = std::make_shared<WordedTail>(std::move(payload.tail));
  return payload;
}

Payload ToPayload(const TxnReply& reply) {
  Payload payload = ToPayload(reply.response);
  // Without it the connection counts the bytes.
  if (reply.share != nullptr && reply.share->counted_bytes() > 0) payload.held = reply.share;
  return payload;
}

Payload ToPayload(etcdserverpb::StatusResponse& response) {
  for (std::string& error : *response.mutable_errors()) error = EtcdTextOf(error);
  return Payload(response.SerializeAsString());
}

}  // namespace keel::server
