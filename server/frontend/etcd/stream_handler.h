#pragma once

#include <concepts>
#include <memory>
#include <string>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "absl/functional/any_invocable.h"
#include "absl/synchronization/mutex.h"
#include "server/frontend/etcd/rpc_call.h"

namespace keel::server {

// What everybody who serves a stream shares: one end, whoever calls for it. Kept alive by its call until that is over,
// and by whoever holds a shared_ptr meanwhile. Thread-safe.
//
// Subclasses call Read() and Send() as they like, and End() once or more.
class StreamHandler : public CallHandler, public OpenStream, public std::enable_shared_from_this<StreamHandler> {
 public:
  StreamHandler(EtcdFrontend* frontend, const EtcdMethod* method, std::shared_ptr<ServerCall> call)
      : frontend_(*frontend), call_(std::move(call)), record_(frontend, method), caller_(record_.Called(*call_)) {
    caller_.cancellation = std::make_shared<Cancellation>();
  }

  // From RpcMethod::serve, before anything else can happen to it. False: not admitted, and ended.
  bool Open(CallClass call_class, size_t request_bytes = 0);

  void End(absl::Status status) final;
  void Abort() final { call_->Abort(); }

 protected:
  const Caller& caller() const { return caller_; }
  const RpcHeaders& headers() const { return call_->headers(); }

  // True: there is room for another message. False: OnRoom() tells, or the stream is ending. `more_follows`: see
  // ServerCall.
  bool Send(Payload message, bool more_follows = false);
  // Asks for the next message of a client that streams.
  void Read() { call_->Read(); }
  // It has come.
  void CountReceived(const std::string& bytes) { record_.Received(bytes.size()); }

  virtual absl::Status CancelStatus() const { return absl::CancelledError("context canceled"); }

  EtcdFrontend& frontend_;

 private:
  void OnClosed() final;

  const std::shared_ptr<ServerCall> call_;
  RpcRecord record_;
  Caller caller_;
  std::shared_ptr<void> admitted_;
  std::atomic<bool> ending_ = false;
};

// A stream whose client sends requests.
template <typename Request>
class BidiHandler : public StreamHandler {
 public:
  using StreamHandler::StreamHandler;

 protected:
  // Comes once for each Read(), when the member has caught up after its start.
  virtual void OnRequest(const Caller& caller, Request request) = 0;
  virtual void OnMalformed(absl::Status status) { End(std::move(status)); }

 private:
  void OnMessage(std::string bytes) final {
    CountReceived(bytes);
    Request request;
    if (absl::Status status = ParseMessage(bytes, &request); !status.ok()) return OnMalformed(std::move(status));
    auto serve = [this, self = shared_from_this(), size = bytes.size(),
                  request = std::move(request)](absl::Status started) mutable {
      if (!started.ok()) return End(std::move(started));
      // The deadline and the need for a leader concern the stream as a whole.
      OnRequest({.name = caller().name, .token = caller().token, .origin = caller().origin, .request_bytes = size},
                std::move(request));
    };
    frontend_.store.AwaitStarted(caller(), std::move(serve));
  }
};

// Serves a stream of requests by a new Handler for each call.
template <typename Handler>
RpcMethod ServeBidi(EtcdFrontend* frontend, const EtcdMethod* method) {
  auto begin = [=](std::shared_ptr<ServerCall> call, const std::string&) {
    const auto handler = std::make_shared<Handler>(frontend, method, std::move(call));
    if (handler->Open(CallClass::kStream)) handler->Start();
  };
  return {.client_streams = true, .lasts = true, .serve = std::move(begin)};
}
RpcMethod ServeWatch(EtcdFrontend* frontend, const EtcdMethod* method);
RpcMethod ServeKeepAlive(EtcdFrontend* frontend, const EtcdMethod* method);

absl::StatusOr<SnapshotFormat> SnapshotFormatFor(const RpcHeaders& headers);

// Answers one request with a stream. It asks for each piece when the one before has left.
template <typename Request, typename Source>
class PagedStream final : public StreamHandler {
 public:
  using StreamHandler::StreamHandler;

  void Start(const std::string& bytes) {
    if (absl::Status status = ParseMessage(bytes, &request_); !status.ok()) return End(std::move(status));
    if constexpr (std::is_same_v<Source, SnapshotSource>) {
      const absl::StatusOr<SnapshotFormat> format = SnapshotFormatFor(headers());
      if (!format.ok()) return End(format.status());
      source_.format = *format;
    }
    frontend_.Execute(caller(), request_, &source_, [this, self = shared_from_this()](absl::Status status) {
      status.ok() ? OnRoom() : End(std::move(status));
    });
  }

 private:
  void OnRoom() override {
    if (last_.load()) return;
    source_.next([this, self = shared_from_this()](absl::StatusOr<PieceSource::Piece> piece) {
      if (!piece.ok()) return End(std::move(piece).status());
      last_.store(piece->last);
      const bool room = Send(std::move(piece->message));
      if (piece->last) return End(absl::OkStatus());
      if (room) OnRoom();
    });
  }

  Request request_;
  Source source_;
  std::atomic<bool> last_ = false;  // The piece on its way is the last one.
};

template <typename Request, CallClass kClass = CallClass::kOrdinary, typename Source = PieceSource>
RpcMethod ServePieces(EtcdFrontend* frontend, const EtcdMethod* method) {
  auto begin = [=](std::shared_ptr<ServerCall> call, const std::string& bytes) {
    const auto handler = std::make_shared<PagedStream<Request, Source>>(frontend, method, std::move(call));
    if (handler->Open(kClass, bytes.size())) handler->Start(bytes);
  };
  return {.lasts = true, .serve = std::move(begin)};
}

}  // namespace keel::server
