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

// The protocol of one connection to a gRPC server, as a client speaks it: calls and messages in, bytes out, and back
// (nghttp2 for HTTP/2, gRPC's framing here). What comes is handed over as it comes, so windows are wide.
//
// Knows no sockets and no clock. Thread-compatible.
class ClientSession {
 public:
  struct Options {
    std::string authority;  // Whom it calls: "10.0.0.1:2380".
    bool is_tls = false;
    size_t message_bytes_max = 64u << 20;  // Of a received one; a larger one ends its call.
    bool is_marked = false;                // Its output begins with MarkedFirstBytes().
  };
  struct Event {
    enum class Kind {
      kMessage,
      kEnded,  // The last one of its call. `status`: what the server says, or kUnavailable with what broke.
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

  // By which the server can tell some connections from others before it speaks: HTTP/2's preface and a setting that
  // nobody else knows or minds (RFC 9113, section 6.5.2).
  static std::string_view MarkedFirstBytes();

  // Begins a call of `method`, "/package.Service/Method", and names it. REQUIRES: accepts_calls().
  int32_t Begin(const std::string& method, std::optional<absl::Duration> timeout);
  // False: the server has said goodbye, or the connection has served its time.
  bool accepts_calls() const;
  // `is_last`: the server is told that no more come. Calls that are over are ignored, here and below.
  void Send(int32_t call, Payload message, bool is_last);
  // Whether everything that was sent has become output.
  bool has_sent_all(int32_t call) const;
  // Ends it now, with this status, whatever the server does.
  void Cancel(int32_t call, const absl::Status& status);

  // Not OK: the server does not speak HTTP/2; nothing more can be done.
  absl::Status Receive(std::string_view bytes);
  // What has happened since the last call of it is added to `events`.
  void TakeEvents(std::vector<Event>* events);
  bool has_events() const { return !events_.empty(); }

  // Asks a silent server for a sign of life.
  void Ping();

  // Appends what is to be sent now, or a good piece of it: all is taken when nothing is added. Not OK: nothing more can
  // be.
  absl::Status TakeOutput(std::string* out);
  // When everything taken has been sent, the connection is to be closed: the server has said goodbye and nothing is
  // left to do, or it does not speak HTTP/2.
  bool is_over() const;

 private:
  struct Call;
  struct Callbacks;

  Call* Find(int32_t call) const;
  void OnData(Call* call, std::string_view bytes);
  void OnHeader(Call* call, std::string_view name, std::string_view value);
  void OnEndOfStream(Call* call);
  void End(Call* call, absl::Status status);
  // Of a call that the server does not answer, unless it has said why.
  absl::Status Unanswered(std::string_view what, const char* why) const;
  void Reset(const Call& call, uint32_t error);

  const Options options_;
  nghttp2_session* session_ = nullptr;
  absl::flat_hash_map<int32_t, std::unique_ptr<Call>> calls_;
  absl::Status goodbye_;           // Why the server takes no calls any more, if it says so.
  std::vector<std::string> read_;  // Used while data are taken.
  std::vector<Event> events_;
  std::string* out_ = nullptr;  // While output is taken.
};

}  // namespace keel::server
