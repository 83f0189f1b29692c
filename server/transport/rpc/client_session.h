#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/status/status.h"
#include "absl/time/time.h"
#include "server/transport/rpc/payload.h"

struct nghttp2_session;

namespace keel::server {

// The client side of one gRPC connection: it turns calls and messages into bytes and back, using nghttp2 for HTTP/2.
// Received data is handed over at once, so the flow-control windows are wide.
//
// It uses no sockets and no clock. Thread-compatible.
class ClientSession {
 public:
  struct Options {
    std::string authority;  // The server's host and port, such as "10.0.0.1:2380".
    bool is_tls = false;
    size_t message_bytes_max = 64u << 20;  // A larger received message ends its call.
    bool is_marked = false;                // The output begins with MarkedFirstBytes().
  };
  struct Event {
    enum class Kind {
      kMessage,
      kEnded,  // The last event of a call. `status` is the server's, or kUnavailable if the connection broke.
    };
    Kind kind;
    int32_t call;
    std::string message;
    absl::Status status;
  };

  explicit ClientSession(const Options& options);
  ~ClientSession();
  ClientSession(const ClientSession&) = delete;
  ClientSession& operator=(const ClientSession&) = delete;

  // Returns the first bytes that a session with `is_marked` sends, by which the peer port recognises a Raft message
  // stream. They are the HTTP/2 preface and a custom setting that other servers ignore (RFC 9113, section 6.5.2).
  static std::string_view MarkedFirstBytes();

  // Begins a call of `method`, "/package.Service/Method", and returns its id. REQUIRES: accepts_calls().
  int32_t Begin(const std::string& method, std::optional<absl::Duration> timeout);
  // Returns false after GOAWAY, or when the stream ids are used up.
  bool accepts_calls() const;
  // `is_last` closes the sending side. This method and the following ones ignore calls that have ended.
  void Send(int32_t call, Payload message, bool is_last);
  // Returns true if TakeOutput() has returned all of the call's messages.
  bool has_sent_all(int32_t call) const;
  // Ends the call with `status`, without waiting for the server.
  void Cancel(int32_t call, const absl::Status& status);

  // Processes bytes from the server. An error means that the server does not speak HTTP/2, and the session is unusable.
  absl::Status Receive(std::string_view bytes);
  // Appends the events since the last call to `events`.
  void TakeEvents(std::vector<Event>* events);
  bool has_events() const { return !events_.empty(); }

  // Queues an HTTP/2 PING.
  void Ping();

  // Appends some pending output to `out`. The caller repeats this until nothing is added. After an error the session is
  // unusable.
  absl::Status TakeOutput(std::string* out);
  // Returns true if the connection should close after the remaining output is sent. That is so after GOAWAY once no
  // call is left, or if the server does not speak HTTP/2.
  bool is_over() const;

 private:
  struct Call;
  struct Callbacks;

  Call* Find(int32_t call) const;
  void OnData(Call* call, std::string_view bytes);
  void OnHeader(Call* call, std::string_view name, std::string_view value);
  void OnEndOfStream(Call* call);
  void End(Call* call, absl::Status status);
  // Returns the status for a call that the server will not answer. It prefers the reason in a GOAWAY.
  absl::Status Unanswered(std::string_view what, const char* why) const;
  void Reset(const Call& call, uint32_t error);

  const Options options_;
  nghttp2_session* session_ = nullptr;
  absl::flat_hash_map<int32_t, std::unique_ptr<Call>> calls_;
  absl::Status goodbye_;           // The reason that the server gave in GOAWAY, if any.
  std::vector<std::string> read_;  // A buffer for the messages being received.
  std::vector<Event> events_;
  std::string* out_ = nullptr;  // Set during TakeOutput().
};

}  // namespace keel::server
