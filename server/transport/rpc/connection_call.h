#pragma once

#include <atomic>
#include <boost/asio/steady_timer.hpp>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "server/transport/rpc/rpc_connection.h"
#include "server/transport/rpc/send_room.h"
#include "server/transport/rpc/server_call.h"

namespace keel::server {

// A call that came over a connection. Its own methods, beside those of ServerCall, are the I/O thread's.
class ConnectionCall final : public ServerCall, public std::enable_shared_from_this<ConnectionCall> {
 public:
  enum class Kind {
    kShort,  // Counted among those that will be answered soon.
    kLasting,
    kBatched,  // Lasting, of a method with `answers_in_batches`.
    kHttp,     // A request of plain HTTP.
  };
  ConnectionCall(std::shared_ptr<RpcConnection> connection, int32_t id, RpcHeaders headers, Kind kind);
  ~ConnectionCall() override;

  void Listen(std::shared_ptr<CallHandler> handler) override { handler_ = std::move(handler); }
  void Read() override;
  bool Send(Payload message, bool more_follows) override;
  void Finish(absl::Status status, std::optional<Payload> last) override;
  bool sends_tails() const override { return true; }
  void Abort() override;

  // Status and headers of the answer to a request of plain HTTP; before anything else of it.
  void Respond(const HttpResponse& response);
  // Runs work on the I/O thread; may be kept longer than the call.
  std::function<void(std::function<void()>)> io_thread() const;

  int32_t id() const { return id_; }
  CallHandler* handler() const { return handler_.get(); }
  boost::asio::steady_timer& StartTimer(boost::asio::io_context& context) { return timer_.emplace(context); }

  void AddMessage(std::string message);
  void SetHalfClosed() { half_closed_ = true; }
  // Hands over messages as long as they are asked for, and says when there is none left.
  void DeliverMessages();
  void Close();

 private:
  // It counts no longer as one that will be answered.
  void Answered();

  const std::shared_ptr<RpcConnection> connection_;
  const int32_t id_;
  const size_t prefix_bytes_;             // Of each message, on its way.
  const std::shared_ptr<SendRoom> room_;  // Null: short.
  const RpcConnection::Urgency send_urgency_;
  std::atomic<bool> counted_;
  std::atomic<bool> wanted_{false};  // The next message.

  // The I/O thread's.
  std::shared_ptr<CallHandler> handler_;  // Null: none yet, or closed.
  std::optional<std::deque<std::string>> messages_;  // Made for the first message: an empty deque allocates.
  std::optional<boost::asio::steady_timer> timer_;   // Of its deadline.
  bool half_closed_ = false;
  bool delivering_ = false;
};

}  // namespace keel::server
