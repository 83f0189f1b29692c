#pragma once

// How calls of clients become calls of handlers, and how their answers go back.

#include <google/protobuf/message_lite.h>

#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/synchronization/mutex.h"
#include "server/recipes/lock/pending_call.h"
#include "server/store/apply/request_check.h"
#include "server/store/auth/password.h"
#include "server/store/caller.h"
#include "server/store/guard/request_guard.h"
#include "server/store/member.h"
#include "server/store/member_activity.h"
#include "server/store/metrics.h"
#include "server/store/read/reply_budget.h"
#include "server/store/read/wire_reply.h"
#include "server/store/rights/access_rules.h"
#include "server/transport/rpc/rpc_methods.h"
#include "server/transport/rpc/server_call.h"

namespace keel::server {

// Deadline and metadata of `call`; `cancelled` is left null. Counts the call: once for each.
Call ReadCall(const ServerCall& call, const Member& member, RpcKind kind);
// The same, with timeouts that count from `now`.
Call ReadCall(const ServerCall& call, const Member& member, RpcKind kind, absl::Time now);

// Counts one RPC from its construction to Handled(). Thread-compatible.
class RpcRecord {
 public:
  RpcRecord(const Member* member, RpcName name, RpcKind kind);
  // One message, by its size on the wire.
  void Received(size_t bytes);
  void Sent(size_t bytes);
  absl::Time started() const { return started_; }
  // The time so far was a delay on purpose, and does not count as latency.
  void RestartClock() { started_ = member_->clock->Now(); }
  // Returns when the RPC began and ended.
  TimeInterval Handled(const absl::Status& status);

 private:
  const Member* member_;
  RpcName name_;
  RpcKind kind_;
  absl::Time started_;
};

// kInternal: the bytes are no such message.
absl::Status ParseMessage(const std::string& bytes, google::protobuf::MessageLite* message);

inline Payload ToPayload(const google::protobuf::MessageLite& message) { return Payload(message.SerializeAsString()); }
inline Payload ToPayload(WireReply& reply) { return std::move(reply).ToPayload(); }

// For the large answers of one unary method, over all connections, from when they are there until their clients have
// read them. Answers do not wait for room: what they tell of may have been done, and the thread that brings them may be
// the one that applies.
std::shared_ptr<ReplyBudget> NewAnswerBudget();
// Has `answer` counted until it has left, if it is large and nobody counts it yet. False: there is no room for it.
bool CountUntilSent(ReplyBudget* answers, Payload* answer);

template <typename Request>
concept CarriesPassword = requires(Request request) {
  request.mutable_password();
};

// What the protocol reports of a malformed request before it looks at rights.
inline absl::Status CheckForm(const google::protobuf::MessageLite&, const Limits&) { return absl::OkStatus(); }
inline absl::Status CheckForm(const etcdserverpb::RangeRequest& request, const Limits&) { return CheckRange(request); }
inline absl::Status CheckForm(const etcdserverpb::PutRequest& request, const Limits&) { return CheckPut(request); }
inline absl::Status CheckForm(const etcdserverpb::DeleteRangeRequest& request, const Limits&) {
  return CheckDeleteRange(request);
}
inline absl::Status CheckForm(const etcdserverpb::TxnRequest& request, const Limits& limits) {
  return CheckTxn(request, limits.txn_ops_max);
}

// What all unary calls share, whatever their messages.
class ExchangeBase {
 public:
  // `answers` are those of the method, and outlive it.
  ExchangeBase(const ApiBase* base, RpcName name, ReplyBudget* answers, std::shared_ptr<ServerCall> call)
      : base_(*base),
        name_(name),
        call_(std::move(call)),
        answers_(*answers),
        record_(base->member, name, RpcKind::kUnary) {}
  virtual ~ExchangeBase() = default;

  // Parses the request, and hands it to the handler if the caller is admitted and has the rights.
  static void Run(std::unique_ptr<ExchangeBase> exchange, std::string* bytes);

 private:
  virtual absl::Status Parse(std::string* bytes) = 0;
  virtual CallClass Class() const = 0;
  virtual Needs RequestNeeds() const = 0;
  virtual absl::Status Form(const Limits& limits) const = 0;
  virtual void Handle(Call call, Done done) = 0;
  // Tells `guard` of keys that only the response names. Returns the response's revision; 0: it has none.
  virtual int64_t Examine(RequestGuard* guard) const = 0;
  virtual Payload Answer() = 0;

  // With what the handler says.
  void End(absl::Status status);
  void Fail(absl::Status status);
  // Tells the metrics, the slow log and the traces how the call has ended.
  void Record(const absl::Status& status, size_t response_bytes = 0, int64_t revision = 0);

  const ApiBase& base_;
  const RpcName name_;
  const std::shared_ptr<ServerCall> call_;
  ReplyBudget& answers_;
  RpcRecord record_;
  Call read_;
  std::optional<RequestGuard> guard_;
  RequestTimeline timeline_;
  size_t request_bytes_ = 0;
};

// One request and one response of a unary call, for handle(call, request, response, done).
template <typename Request, typename Response, typename Handler>
class Exchange final : public ExchangeBase {
 public:
  Exchange(const ApiBase* base, RpcName name, ReplyBudget* answers, std::shared_ptr<ServerCall> call, Handler handle)
      : ExchangeBase(base, name, answers, std::move(call)), handle_(std::move(handle)) {}
  ~Exchange() override {
    if constexpr (CarriesPassword<Request>) Wipe(request_.mutable_password());
  }

 private:
  absl::Status Parse(std::string* bytes) override {
    absl::Status status = ParseMessage(*bytes, &request_);
    if constexpr (CarriesPassword<Request>) {
      ForbidCoreDumps();
      Wipe(bytes);
    }
    return status;
  }
  CallClass Class() const override { return ClassOf(request_); }
  Needs RequestNeeds() const override { return NeedsOf(request_); }
  absl::Status Form(const Limits& limits) const override { return CheckForm(request_, limits); }
  void Handle(Call call, Done done) override {
    const Handler handle = std::move(handle_);  // `done` owns this exchange, which may be gone before `handle` returns.
    handle(std::move(call), request_, &response_, std::move(done));
  }
  int64_t Examine([[maybe_unused]] RequestGuard* guard) const override {
    if constexpr (requires { response_.keys(); }) {
      for (const std::string& key : response_.keys()) guard->Reveals(key);
    }
    if constexpr (requires { response_.header(); }) return response_.header().revision();
    if constexpr (requires { response_.revision(); }) return response_.revision();
    return 0;
  }
  Payload Answer() override { return ToPayload(response_); }

  Handler handle_;
  Request request_;
  Response response_;
};

// Has a unary method served that ends by itself within the server's request timeout: handle(call, request, response,
// done). A client that has gone is not listened to, the answer goes nowhere.
template <typename Request, typename Response, typename Handle>
void AddUnary(RpcMethods* methods, const ApiBase* base, RpcName name, Handle handle) {
  auto serve = [base, name, answers = NewAnswerBudget(), handle](std::shared_ptr<ServerCall> call, std::string bytes) {
    ExchangeBase::Run(
        std::make_unique<Exchange<Request, Response, Handle>>(base, name, answers.get(), std::move(call), handle),
        &bytes);
  };
  methods->Add(name.service, name.method, {.carries_password = CarriesPassword<Request>, .serve = std::move(serve)});
}

// By a method of `handlers`, which outlives the calls.
template <typename Handlers, typename Request, typename Response>
void AddUnary(RpcMethods* methods, const ApiBase* base, RpcName name, const Handlers* handlers,
              void (Handlers::*handle)(const Call&, const Request&, Response*, Done) const) {
  AddUnary<Request, Response>(
      methods, base, name, [handlers, handle](const Call& call, const Request& request, Response* response, Done done) {
        (handlers->*handle)(call, request, response, std::move(done));
      });
}

// Tells the handler of a unary call that lasts of the client's leaving. Thread-safe.
class Patience final : public CallHandler {
 public:
  // Turns true when the client has gone.
  std::shared_ptr<const std::atomic<bool>> cancelled() const { return cancelled_; }
  // To be cancelled when the client goes, or at once when it has.
  void SetPending(std::shared_ptr<PendingCall> pending);

 private:
  void OnClosed() override;

  const std::shared_ptr<std::atomic<bool>> cancelled_ = std::make_shared<std::atomic<bool>>(false);
  absl::Mutex mu_;
  std::shared_ptr<PendingCall> pending_ ABSL_GUARDED_BY(mu_);
};

// Counts a call against its caller's share of waiters until `done` is destroyed. `makes_lease`: the call also needs a
// lease of its own. Returns false if the call is refused, and has then called `done`.
bool AdmitWaiter(const ApiBase& base, const Call& call, size_t request_bytes, bool makes_lease, Done* done);

// The same of a method that may last as long as its caller waits, and whose handler looks at Call::cancelled, or
// returns a PendingCall to be cancelled.
template <typename Request, typename Response, typename Handle>
void AddPatient(RpcMethods* methods, const ApiBase* base, RpcName name, Handle handle) {
  auto serve = [base, name, answers = NewAnswerBudget(), handle](std::shared_ptr<ServerCall> call, std::string bytes) {
    const auto patience = std::make_shared<Patience>();
    call->Listen(patience);
    auto wait = [base, patience, handle, size = bytes.size()](Call read, const Request& request, Response* response,
                                                              Done done) {
      bool makes_lease = false;
      if constexpr (requires { request.lease(); }) makes_lease = request.lease() == 0;
      if (!AdmitWaiter(*base, read, size, makes_lease, &done)) return;
      read.cancelled = patience->cancelled();
      if constexpr (std::is_void_v<decltype(handle(read, request, response, std::move(done)))>) {
        handle(read, request, response, std::move(done));
      } else {
        patience->SetPending(handle(read, request, response, std::move(done)));
      }
    };
    ExchangeBase::Run(
        std::make_unique<Exchange<Request, Response, decltype(wait)>>(base, name, answers.get(), std::move(call), wait),
        &bytes);
  };
  methods->Add(name.service, name.method, {.lasts = true, .serve = std::move(serve)});
}

template <typename Handlers, typename Request, typename Response>
void AddPatient(RpcMethods* methods, const ApiBase* base, RpcName name, const Handlers* handlers,
                void (Handlers::*handle)(const Call&, const Request&, Response*, Done) const) {
  AddPatient<Request, Response>(
      methods, base, name, [handlers, handle](const Call& call, const Request& request, Response* response, Done done) {
        (handlers->*handle)(call, request, response, std::move(done));
      });
}

// A completion with a value as one that fills `response`.
template <typename Response>
absl::AnyInvocable<void(absl::StatusOr<Response>)> Fill(Response* response, Done done) {
  return [response, done = std::move(done)](absl::StatusOr<Response> result) mutable {
    if (!result.ok()) return done(std::move(result).status());
    *response = *std::move(result);
    done(absl::OkStatus());
  };
}

}  // namespace keel::server
