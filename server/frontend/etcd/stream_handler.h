#pragma once

#include <concepts>
#include <memory>
#include <string>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "absl/functional/any_invocable.h"
#include "absl/synchronization/mutex.h"
#include "server/frontend/etcd/rpc_call.h"
#include "server/store/guard/client_shares.h"
#include "server/store/guard/stream_monitor.h"

namespace keel::server {

// What everybody who serves a stream shares: one end, whoever calls for it. Kept alive by its call until that is over,
// and by whoever holds a shared_ptr meanwhile. Thread-safe.
//
// Subclasses call Read() and Send() as they like, and End() once or more; they hear OnEnding() once when it begins to
// end.
class StreamHandler : public CallHandler, public OpenStream, public std::enable_shared_from_this<StreamHandler> {
 public:
  // `base` outlives it.
  StreamHandler(const ApiBase& base, std::shared_ptr<ServerCall> call, RpcName name,
                RpcKind kind = RpcKind::kServerStream)
      : base_(base),
        name_(name),
        call_(std::move(call)),
        read_(ReadCall(*call_, *base.member, kind)),
        record_(base.member, name, kind) {}

  // From RpcMethod::serve, before anything else can happen to it. False: not admitted, and ended.
  bool Open(CallClass call_class, size_t request_bytes = 0);
  // Of a stream with one request, which `needs` refer to: calls `serve` if the caller has the rights, and checks them
  // again before each message.
  void Guard(std::shared_ptr<const void> request, size_t request_bytes, Needs needs,
             absl::AnyInvocable<void(const Call&)> serve);

  void End(absl::Status status) final;
  void Abort() final { call_->Abort(); }

 protected:
  const RpcHeaders& headers() const { return call_->headers(); }

  // True: there is room for another message. False: OnRoom() tells, or the stream is ending. `more_follows`: see
  // ServerCall.
  bool Send(Payload message, bool more_follows = false);
  // Asks for the next message of a client that streams.
  void Read() { call_->Read(); }
  // It has come.
  void CountReceived(const std::string& bytes) { record_.Received(bytes.size()); }

  // Calls `then` once the member has caught up, however long that takes; not when the stream ends before. At once on the
  // calling thread if it has.
  void WhenCaughtUp(absl::AnyInvocable<void()> then);

  virtual void OnEnding() {}
  virtual absl::Status CancelStatus() const { return absl::CancelledError("context canceled"); }

  const ApiBase& base_;
  const RpcName name_;

 private:
  void OnClosed() final;

  const std::shared_ptr<ServerCall> call_;
  const Call read_;
  RpcRecord record_;
  StreamMonitor::Id monitor_id_ = 0;
  FairShare::Ticket ticket_;
  std::shared_ptr<const void> request_;
  std::optional<RequestGuard> guard_;  // Of `request_`.

  absl::Mutex mu_;
  bool ending_ ABSL_GUARDED_BY(mu_) = false;
};

// A stream whose client sends requests, each of which passes a guard of its own.
template <typename Request>
class BidiHandler : public StreamHandler {
 public:
  BidiHandler(const ApiBase& base, std::shared_ptr<ServerCall> call, RpcName name)
      : StreamHandler(base, std::move(call), name, RpcKind::kBidiStream) {}

 protected:
  // One of these for each Read(). `identity` as in RequestGuard.
  virtual void OnRequest(const Request& request, const std::shared_ptr<const auth::Identity>& identity) = 0;
  virtual void OnRefused(const Request& request, absl::Status refusal) = 0;
  virtual void OnMalformed(absl::Status status) { End(std::move(status)); }

 private:
  struct Pending {
    Request request;
    size_t bytes = 0;
    std::optional<RequestGuard> guard;
  };

  void OnMessage(std::string bytes) final {
    CountReceived(bytes);
    auto pending = std::make_unique<Pending>();
    pending->bytes = bytes.size();
    if (absl::Status status = ParseMessage(bytes, &pending->request); !status.ok())
      return OnMalformed(std::move(status));
    WhenCaughtUp([this, pending = std::move(pending)]() mutable { Check(std::move(pending)); });
  }

  void Check(std::unique_ptr<Pending> pending) {
    RequestGuard& guard = pending->guard.emplace(&base_, name_, &headers(), NeedsOf(pending->request));
    const Call call{.deadline = base_.member->clock->Now() + base_.member->limits.request_timeout};
    const size_t bytes = pending->bytes;
    guard.Check(call, bytes, [this, self = shared_from_this(), pending = std::move(pending)](absl::Status allowed) {
      pending->guard->Audit(allowed);
      if (!allowed.ok()) return OnRefused(pending->request, std::move(allowed));
      OnRequest(pending->request, pending->guard->identity());
    });
  }
};

// Has a method served that answers one request with a stream: serve(handler, call, request), for a new Handler.
template <typename Request, typename Handler, typename Serve>
void AddServerStream(RpcMethods* methods, const ApiBase* base, RpcName name, CallClass call_class, Serve serve) {
  auto begin = [=](std::shared_ptr<ServerCall> call, const std::string& bytes) {
    const auto handler = std::make_shared<Handler>(*base, std::move(call), name);
    if (!handler->Open(call_class, bytes.size())) return;
    const auto request = std::make_shared<Request>();
    if (absl::Status status = ParseMessage(bytes, request.get()); !status.ok()) return handler->End(std::move(status));
    handler->Guard(request, bytes.size(), NeedsOf(*request),
                   [=](const Call& read) { serve(*handler, read, *request); });
  };
  methods->Add(name.service, name.method, {.lasts = true, .serve = std::move(begin)});
}

// The same for a stream of requests: a new Handler(base, call, name, part) is told to Start().
template <typename Request, std::derived_from<BidiHandler<Request>> Handler, typename Part>
void AddBidiStream(RpcMethods* methods, const ApiBase* base, RpcName name, Part* part,
                   bool answers_in_batches = false) {
  auto begin = [=](std::shared_ptr<ServerCall> call, const std::string&) {
    const auto handler = std::make_shared<Handler>(*base, std::move(call), name, part);
    if (handler->Open(CallClass::kStream)) handler->Start();
  };
  methods->Add(
      name.service, name.method,
      {.client_streams = true, .lasts = true, .answers_in_batches = answers_in_batches, .serve = std::move(begin)});
}

}  // namespace keel::server
