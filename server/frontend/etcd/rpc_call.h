#pragma once

// How unary calls become requests to the store, and how their answers go back.

#include <memory>
#include <string>
#include <utility>
#include "server/frontend/etcd/etcd_frontend.h"
#include "server/store/auth/password.h"
#include "server/store/request_timeline.h"
#include "server/transport/rpc/server_call.h"

namespace keel::server {

// Returns the caller that `headers` describe, with views into them. Its timeout counts from `now`.
Caller ReadCaller(const RpcHeaders& headers, RpcName name, absl::Time now);

// Counts one RPC from its construction to Handled(). Thread-compatible.
class RpcRecord {
 public:
  RpcRecord(EtcdFrontend* frontend, const EtcdMethod* method);
  // Returns who calls, and counts that client; once for each call.
  Caller Called(const ServerCall& call);
  // One message, by its size on the wire.
  void Received(size_t bytes) { frontend_.metrics.MessageReceived(method_.name.service, method_.name.method, bytes); }
  void Sent(size_t bytes) { frontend_.metrics.MessageSent(method_.name.service, method_.name.method, bytes); }
  // The time so far was a delay on purpose, and does not count as latency.
  void RestartClock() { started_ = frontend_.store.clock().Now(); }
  // Returns when the RPC began and ended.
  TimeInterval Handled(const absl::Status& status);

 private:
  EtcdFrontend& frontend_;
  const EtcdMethod& method_;
  absl::Time started_;
};

// kInternal: the bytes are no such message.
absl::Status ParseMessage(const std::string& bytes, google::protobuf::MessageLite* message);

inline Payload ToPayload(const google::protobuf::MessageLite& message) { return Payload(message.SerializeAsString()); }
inline Payload ToPayload(const ObserverAddReply& reply) { return ToPayload(reply.response); }
Payload ToPayload(WireReply& reply);
Payload ToPayload(const TxnReply& reply);
Payload ToPayload(etcdserverpb::StatusResponse& response);

// What all unary calls share, whatever their messages.
class ExchangeBase {
 public:
  // What the calls of one method share.
  struct Shared {
    EtcdFrontend* frontend;
    const EtcdMethod* method;
    // For its large answers, over all connections, until their clients have read them. Answers do not wait for room:
    // what they tell of may have been done, and the thread that brings them may be the one that applies.
    std::shared_ptr<ReplyBudget> answers;
  };
  using Factory = std::unique_ptr<ExchangeBase> (*)(const Shared*, std::shared_ptr<ServerCall>);

  static RpcMethod Serve(EtcdFrontend* frontend, const EtcdMethod* method, Factory make);

  ExchangeBase(const Shared* shared, std::shared_ptr<ServerCall> call)
      : shared_(*shared), call_(std::move(call)), record_(shared->frontend, shared->method) {}
  virtual ~ExchangeBase() = default;

 private:
  virtual absl::Status Parse(std::string* bytes) = 0;
  virtual void Execute(EtcdFrontend* frontend, const Caller& caller, Done done) = 0;
  virtual Payload Answer() = 0;
  virtual Needs RequestNeeds() const = 0;

  static void Run(std::unique_ptr<ExchangeBase> exchange, std::string* bytes);
  void End(const absl::Status& status);
  void Fail(const absl::Status& why);
  // Tells the metrics, the slow log and the traces how the call has ended.
  void Record(const absl::Status& status, size_t response_bytes = 0);

  const Shared& shared_;
  const std::shared_ptr<ServerCall> call_;
  RpcRecord record_;
  RequestTimeline timeline_;
  size_t request_bytes_ = 0;
};

// One request and one response of a unary call.
template <typename Request, typename Response>
class Exchange final : public ExchangeBase {
 public:
  using ExchangeBase::ExchangeBase;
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
  void Execute(EtcdFrontend* frontend, const Caller& caller, Done done) override {
    frontend->Execute(caller, request_, &response_, std::move(done));
  }
  Payload Answer() override { return ToPayload(response_); }
  Needs RequestNeeds() const override { return NeedsOf(request_); }

  Request request_;
  Response response_;
};

template <typename Request, typename Response>
RpcMethod ServeUnary(EtcdFrontend* frontend, const EtcdMethod* method) {
  RpcMethod served = ExchangeBase::Serve(frontend, method, [](auto* shared, auto call) {
    return std::unique_ptr<ExchangeBase>(new Exchange<Request, Response>(shared, std::move(call)));
  });
  served.carries_password = CarriesPassword<Request>;
  return served;
}

}  // namespace keel::server
