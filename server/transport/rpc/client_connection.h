#pragma once

#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_map.h"
#include "absl/status/status.h"
#include "absl/synchronization/mutex.h"
#include "absl/time/time.h"
#include "base/url.h"
#include "server/transport/net/byte_stream.h"
#include "server/transport/net/client_io.h"
#include "server/transport/net/dialer.h"
#include "server/transport/rpc/client_session.h"
#include "server/transport/rpc/payload.h"

namespace keel::server {

class ClientCall;

// One connection to a gRPC server, and its calls. A call may begin before the connection is established, and then waits
// for it.
//
// Messages are written on the caller's thread. One I/O thread reads from all connections and runs the callbacks in
// order, so no callback may block.
//
// Thread-safe.
class ClientConnection : public std::enable_shared_from_this<ClientConnection> {
 public:
  struct Options {
    size_t message_bytes_max = 64u << 20;  // A larger received message ends its call.
    DialOptions dial;
    absl::Duration answer_timeout = absl::Seconds(1);  // The timeout for the server's first HTTP/2 byte.
    // While calls are open, the server is pinged after this much silence.
    absl::Duration ping_interval = absl::Seconds(2);
    absl::Duration ping_timeout = absl::Seconds(2);  // The server must answer a ping within this time.
    bool is_marked = false;                          // Identifies the connection as a Raft message stream.

    // Returns these options with no timeout shorter than `least`, for a server that may be far away.
    Options WithTimeoutsOfAtLeast(absl::Duration least) const;
  };
  struct CallEvents {
    std::function<void(std::string message)> message;
    // Reports that a deferred write has completed or failed. May be null.
    std::function<void(bool ok)> written;
    // The call's last event. It has the server's status, or kUnavailable if the connection broke.
    std::function<void(const absl::Status& status)> ended;
  };

  // `io` must outlive the connection, and a shared_ptr must own the connection.
  ClientConnection(ClientIo* io, const Url& url, const Options& options);
  ~ClientConnection();
  // Starts dialling, and must be called only once. Calls that began earlier wait for the connection or fail with it.
  void Start();
  static std::shared_ptr<ClientConnection> Dial(ClientIo* io, const Url& url, const Options& options) {
    auto connection = std::make_shared<ClientConnection>(io, url, options);
    connection->Start();
    return connection;
  }

  // Begins a call of `method`, "/package.Service/Method". The caller keeps it until it has ended. After `timeout` it
  // ends with kDeadlineExceeded. Returns null if the connection takes no more calls.
  std::shared_ptr<ClientCall> Begin(const std::string& method, std::optional<absl::Duration> timeout,
                                    CallEvents events);

  // Whether the connection still takes calls.
  bool is_usable() const;
  // Ends the connection, and with it all calls.
  void Close();
  // Ends the connection once its last call has ended.
  void CloseWhenIdle();

 private:
  friend class ClientCall;
  enum class Written { kDone, kLater, kFailed };

  struct Call {
    std::shared_ptr<const CallEvents> events;
    bool is_writing = false;                         // A write is pending, and CallEvents::written will report it.
    std::optional<boost::asio::steady_timer> timer;  // Only the I/O thread uses this.
  };
  // A callback to run after the lock has been released.
  struct News {
    std::shared_ptr<const CallEvents> events;
    ClientSession::Event event;
    std::optional<bool> written;  // If set, this is reported before any `event`.
  };

  Written Write(int32_t call, Payload message, bool is_last);
  void Cancel(int32_t call, const absl::Status& status);

  // --- The I/O thread
  void OnDialled(absl::StatusOr<Connection> connection);
  void AwaitInput();
  void OnReadable();
  void AwaitRoom();
  // Processes received bytes, sends pending output, and runs the callbacks that are due.
  void Turn(std::string_view bytes = {});
  void LimitTime(int32_t call, absl::Duration timeout);
  void WatchSilence();
  void OnSilence();
  void End(const absl::Status& status);

  // --- Any thread
  void PostTurn();
  // Sends as much as the socket takes. Returns false if the connection is lost. REQUIRES: it is established.
  bool Flush() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  bool HasSentAll(int32_t call) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void GatherNews(std::vector<News>* news) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  ClientIo& io_;
  const Url url_;
  const Options options_;

  // Only the I/O thread uses these fields.
  std::shared_ptr<Dialling> dialling_;
  boost::asio::steady_timer timer_;
  std::optional<std::chrono::steady_clock::time_point> asked_;  // When the unanswered ping was sent.
  bool heard_ = false;                                          // Bytes have arrived since the timer was set.
  bool answered_ = false;                                       // The server has sent its first byte.
  bool over_ = false;

  mutable absl::Mutex mu_;
  // The stream is set, written and closed under the lock. All other uses are on the I/O thread.
  std::optional<ByteStream> stream_;
  ClientSession session_ ABSL_GUARDED_BY(mu_);
  absl::flat_hash_map<int32_t, Call> calls_ ABSL_GUARDED_BY(mu_);
  int writing_ ABSL_GUARDED_BY(mu_) = 0;  // The number of calls with a write in progress.
  std::string output_ ABSL_GUARDED_BY(mu_);
  size_t output_sent_ ABSL_GUARDED_BY(mu_) = 0;
  bool awaits_room_ ABSL_GUARDED_BY(mu_) = false;
  bool broken_ ABSL_GUARDED_BY(mu_) = false;   // Nothing can be sent any more.
  bool closed_ ABSL_GUARDED_BY(mu_) = false;   // The connection is closed for good.
  bool leaving_ ABSL_GUARDED_BY(mu_) = false;  // The connection closes when its last call has ended.
  bool turn_posted_ ABSL_GUARDED_BY(mu_) = false;
};

// One outgoing call. Thread-safe.
class ClientCall {
 public:
  using Written = ClientConnection::Written;
  ClientCall(std::shared_ptr<ClientConnection> connection, int32_t id) : connection_(std::move(connection)), id_(id) {}

  // Returns kDone if the message was written to the socket, kLater if CallEvents::written will report the result, and
  // kFailed if the call is ending. `is_last` closes the sending side. REQUIRES: no write is in progress.
  Written Write(Payload message, bool is_last = false) { return connection_->Write(id_, std::move(message), is_last); }
  // Ends the call with kCancelled, unless it has ended already.
  void Cancel() { connection_->Cancel(id_, absl::CancelledError("cancelled")); }

 private:
  const std::shared_ptr<ClientConnection> connection_;
  const int32_t id_;
};

}  // namespace keel::server
