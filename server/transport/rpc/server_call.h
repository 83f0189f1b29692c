#pragma once

// One call of a client as its server sees it, whichever way it came: over a connection, or out of the JSON gateway.

#include <atomic>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "server/transport/rpc/payload.h"
#include "server/transport/rpc/rpc_headers.h"

namespace keel::server {

// Serves a call that lasts. Its methods are called one at a time; none may block.
class CallHandler {
 public:
  virtual ~CallHandler() = default;

  // The message that Read() asked for.
  virtual void OnMessage(std::string /*message*/) {}
  // All messages that have come over the connection so far have been handed over.
  virtual void OnCaughtUp() {}
  // Instead of a message: the client sends no more.
  virtual void OnHalfClose() {}
  // Send() has given false, and there is room now.
  virtual void OnRoom() {}
  // The last one, and always: the client has cancelled or gone, its deadline is over, or what Finish() said has left.
  virtual void OnClosed() {}
};

// Thread-safe. Nothing that is done to it after its end has an effect.
class ServerCall {
 public:
  explicit ServerCall(RpcHeaders headers) : headers_(std::move(headers)) {}
  virtual ~ServerCall() = default;

  const RpcHeaders& headers() const { return headers_; }
  // Becomes true when the call has ended, for whatever reason.
  const std::atomic<bool>& is_over() const { return is_over_; }

  // From now on `handler` hears of the call. Before anything else, by whom RpcMethod::serve calls, and only if the
  // method lasts. The call keeps the handler until OnClosed().
  virtual void Listen(std::shared_ptr<CallHandler> handler) = 0;

  // Asks for the next message. REQUIRES: the one before has come.
  virtual void Read() = 0;

  // True: there is room for another one now. False: OnRoom() tells, unless the call ends. `more_follows`: it may wait
  // for the next one, to share a packet with it, and that one comes at once.
  virtual bool Send(Payload message, bool more_follows) = 0;

  // Ends the call behind what has been sent; an OK one perhaps with a last message.
  virtual void Finish(absl::Status status, std::optional<Payload> last = std::nullopt) = 0;

  // Whether the message of Finish() may have a Payload::tail.
  virtual bool sends_tails() const { return false; }

  // Ends it now, whatever is on its way.
  virtual void Abort() = 0;

 protected:
  void MarkOver() { is_over_.store(true, std::memory_order_relaxed); }

 private:
  const RpcHeaders headers_;
  std::atomic<bool> is_over_ = false;
};

}  // namespace keel::server
