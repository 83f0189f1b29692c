#include "server/transport/rpc/connection_call.h"

#include <utility>

#include "server/transport/rpc/grpc_framing.h"

namespace keel::server {

using Urgency = RpcConnection::Urgency;

ConnectionCall::ConnectionCall(std::shared_ptr<RpcConnection> connection, int32_t id, RpcHeaders headers, Kind kind)
    : ServerCall(std::move(headers)),
      connection_(std::move(connection)),
      id_(id),
      prefix_bytes_(kind == Kind::kHttp ? 0 : kGrpcPrefixBytes),
      room_(kind == Kind::kShort ? nullptr : std::make_shared<SendRoom>()),
      send_urgency_(kind == Kind::kBatched ? Urgency::kByIoThread : Urgency::kAtOnce),
      counted_(kind == Kind::kShort) {
  if (kind == Kind::kShort) connection_->io().calls.fetch_add(1, std::memory_order_relaxed);
}

ConnectionCall::~ConnectionCall() { Answered(); }

void ConnectionCall::Answered() {
  if (counted_.exchange(false, std::memory_order_relaxed)) {
    connection_->io().calls.fetch_sub(1, std::memory_order_relaxed);
  }
}

void ConnectionCall::Respond(const HttpResponse& response) { connection_->Respond(id_, response); }

std::function<void(std::function<void()>)> ConnectionCall::io_thread() const {
  return [io = connection_->shared_io()](std::function<void()> work) { io->loop.Post(std::move(work)); };
}

void ConnectionCall::Read() {
  wanted_.store(true);
  connection_->Deliver(shared_from_this());
}

bool ConnectionCall::Send(Payload message, bool more_follows) {
  const bool room = room_ == nullptr || room_->Take(static_cast<int64_t>(message.size() + prefix_bytes_));
  connection_->Want(
      {.kind = RpcConnection::Wish::Kind::kSend, .call = id_, .message = std::move(message), .room = room_},
      more_follows && room ? Urgency::kWithNext : send_urgency_);
  return room;
}

void ConnectionCall::Finish(absl::Status status, std::optional<Payload> last) {
  connection_->Want({.kind = RpcConnection::Wish::Kind::kFinish,
                     .call = id_,
                     .message = std::move(last),
                     .status = std::move(status)},
                    Urgency::kAtOnce);
  Answered();
}

void ConnectionCall::Abort() {
  connection_->Want({.kind = RpcConnection::Wish::Kind::kAbort, .call = id_}, Urgency::kAtOnce);
  connection_->Forget(id_);
}

void ConnectionCall::AddMessage(std::string message) {
  if (!messages_.has_value()) messages_.emplace();
  messages_->push_back(std::move(message));
}

void ConnectionCall::DeliverMessages() {
  if (delivering_) return;  // By whom has just handed one over.
  delivering_ = true;
  bool has_delivered = false;
  while (handler_ != nullptr && wanted_.load()) {
    if (messages_.has_value() && !messages_->empty()) {
      std::string message = std::move(messages_->front());
      messages_->pop_front();
      wanted_.store(false);
      connection_->Want({.kind = RpcConnection::Wish::Kind::kTaken, .call = id_}, Urgency::kWithNext);
      const std::shared_ptr<CallHandler> handler = handler_;
      handler->OnMessage(std::move(message));
      has_delivered = true;
    } else if (has_delivered) {
      has_delivered = false;
      handler_->OnCaughtUp();
    } else if (half_closed_) {
      wanted_.store(false);
      const std::shared_ptr<CallHandler> handler = handler_;
      handler->OnHalfClose();
    } else {
      break;
    }
  }
  // One that wants no more for now.
  if (has_delivered && handler_ != nullptr) handler_->OnCaughtUp();
  delivering_ = false;
}

void ConnectionCall::Close() {
  MarkOver();
  timer_.reset();
  messages_.reset();
  if (const std::shared_ptr<CallHandler> handler = std::exchange(handler_, nullptr)) handler->OnClosed();
}

}  // namespace keel::server
