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

// One connection to a gRPC server, and the calls on it, which may begin before anybody has answered, and wait then.
//
// A message is written by the thread that has it; one thread reads for all connections and calls back, one event after
// the other. No callback may block.
//
// Thread-safe.
class ClientConnection : public std::enable_shared_from_this<ClientConnection> {
 public:
  struct Options {
    size_t message_bytes_max = 64u << 20;  // Of a received one; a larger one ends its call.
    DialOptions dial;
    absl::Duration answer_timeout = absl::Seconds(1);  // From then until the server's first byte of HTTP/2.
    absl::Duration ping_interval = absl::Seconds(2);   // While there are calls: after as much silence the server is
    absl::Duration ping_timeout = absl::Seconds(2);    // asked to answer, and given so long.
    bool is_marked = false;                            // ClientSession::Options

    // Returns these options with no timeout shorter than `least`, for a server that may be far away.
    Options WithTimeoutsOfAtLeast(absl::Duration least) const;
  };
  struct CallEvents {
    std::function<void(std::string message)> message;
    // A write that was not done at once is done; not ok: it never will be. May be empty.
    std::function<void(bool ok)> written;
    // Nothing comes after it. The server's status, or kUnavailable with what broke.
    std::function<void(const absl::Status& status)> ended;
  };

  // `io` outlives the connection, which is a shared one.
  ClientConnection(ClientIo* io, const Url& url, const Options& options);
  ~ClientConnection();
  // Begins to dial. Once; calls that have begun before are sure to hear how it ends.
  void Start();
  static std::shared_ptr<ClientConnection> Dial(ClientIo* io, const Url& url, const Options& options) {
    auto connection = std::make_shared<ClientConnection>(io, url, options);
    connection->Start();
    return connection;
  }

  // Begins a call of `method`, "/package.Service/Method", whose owner keeps it until it has ended; null: the connection
  // takes no calls any more. After `timeout` it ends with kDeadlineExceeded.
  std::shared_ptr<ClientCall> Begin(const std::string& method, std::optional<absl::Duration> timeout,
                                    CallEvents events);

  // Whether it may still take calls.
  bool is_usable() const;
  // Ends the connection, and with it all calls.
  void Close();
  // The same once the last call has ended.
  void CloseWhenIdle();

 private:
  friend class ClientCall;
  enum class Written { kDone, kLater, kFailed };

  struct Call {
    std::shared_ptr<const CallEvents> events;
    bool is_writing = false;                         // Events::written follows.
    std::optional<boost::asio::steady_timer> timer;  // The I/O thread's.
  };
  // What is to be told when no lock is held any more.
  struct News {
    std::shared_ptr<const CallEvents> events;
    ClientSession::Event event;
    std::optional<bool> written;  // Instead of `event`; or before it.
  };

  Written Write(int32_t call, Payload message, bool is_last);
  void Cancel(int32_t call, const absl::Status& status);

  // --- The I/O thread
  void OnDialled(absl::StatusOr<Connection> connection);
  void AwaitInput();
  void OnReadable();
  void AwaitRoom();
  // Takes what has come, sends what can be sent, and tells all that is new.
  void Turn(std::string_view bytes = {});
  void LimitTime(int32_t call, absl::Duration timeout);
  void WatchSilence();
  void OnSilence();
  void End(const absl::Status& status);

  // --- Any thread
  void PostTurn();
  // Sends what can be sent now. False: the connection is lost. REQUIRES: there is one.
  bool Flush() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  bool HasSentAll(int32_t call) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void GatherNews(std::vector<News>* news) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  ClientIo& io_;
  const Url url_;
  const Options options_;

  // The I/O thread's.
  std::shared_ptr<Dialling> dialling_;
  boost::asio::steady_timer timer_;
  std::optional<std::chrono::steady_clock::time_point> asked_;  // For a sign of life.
  bool heard_ = false;                                          // Since the timer was set.
  bool answered_ = false;                                       // The server has spoken.
  bool over_ = false;

  mutable absl::Mutex mu_;
  std::optional<ByteStream> stream_;  // Set, written and closed under the lock; else the I/O thread's.
  ClientSession session_ ABSL_GUARDED_BY(mu_);
  absl::flat_hash_map<int32_t, Call> calls_ ABSL_GUARDED_BY(mu_);
  int writing_ ABSL_GUARDED_BY(mu_) = 0;  // Calls that are.
  std::string output_ ABSL_GUARDED_BY(mu_);
  size_t output_sent_ ABSL_GUARDED_BY(mu_) = 0;
  bool awaits_room_ ABSL_GUARDED_BY(mu_) = false;
  bool broken_ ABSL_GUARDED_BY(mu_) = false;   // Nothing can be sent any more.
  bool closed_ ABSL_GUARDED_BY(mu_) = false;   // Nothing is done any more.
  bool leaving_ ABSL_GUARDED_BY(mu_) = false;  // When the last call has ended.
  bool turn_posted_ ABSL_GUARDED_BY(mu_) = false;
};

// One call of ours. Thread-safe.
class ClientCall {
 public:
  using Written = ClientConnection::Written;
  ClientCall(std::shared_ptr<ClientConnection> connection, int32_t id) : connection_(std::move(connection)), id_(id) {}

  // kDone: the kernel has it. kLater: CallEvents::written follows. kFailed: the call has ended, or is about to.
  // `is_last`: the server is told that no more come. REQUIRES: no write is under way.
  Written Write(Payload message, bool is_last = false) { return connection_->Write(id_, std::move(message), is_last); }
  // Ends it with kCancelled, unless it has ended.
  void Cancel() { connection_->Cancel(id_, absl::CancelledError("cancelled")); }

 private:
  const std::shared_ptr<ClientConnection> connection_;
  const int32_t id_;
};

}  // namespace keel::server
