#pragma once

// Unary calls to peers.

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "absl/synchronization/mutex.h"
#include "absl/synchronization/notification.h"
#include "absl/time/time.h"
#include "base/clock.h"
#include "server/transport/net/client_io.h"
#include "server/transport/rpc/rpc_channel.h"

namespace keel::server {

// Tracks the calls in progress, so that Stop() can end them. Deadlines are times of Clock::Real(). Thread-safe.
class PeerCalls {
 public:
  PeerCalls() = default;
  ~PeerCalls() { Stop(); }
  PeerCalls(const PeerCalls&) = delete;
  PeerCalls& operator=(const PeerCalls&) = delete;

  // `done` gets the answer on the channel's I/O thread. After Stop() it gets kUnavailable at once.
  using Done = absl::AnyInvocable<void(absl::StatusOr<std::string>)>;
  void Ask(RpcChannel* channel, const std::string& method, std::string request, absl::Time deadline, Done done);

  template <typename Response, typename Request>
  void Ask(RpcChannel* channel, const std::string& method, const Request& request, absl::Time deadline,
           absl::AnyInvocable<void(absl::StatusOr<Response>)> done) {
    Ask(channel, method, request.SerializeAsString(), deadline,
        [done = std::move(done)](const absl::StatusOr<std::string>& bytes) mutable {
          if (!bytes.ok()) return done(bytes.status());
          Response response;
          if (!response.ParseFromString(*bytes)) return done(absl::InternalError("the answer is damaged"));
          done(std::move(response));
        });
  }

  // Blocks until the answer arrives. An I/O thread must not call this.
  template <typename Response, typename Request>
  absl::StatusOr<Response> AskAndWait(RpcChannel* channel, const std::string& method, const Request& request,
                                      absl::Time deadline) {
    absl::StatusOr<Response> answer = absl::UnknownError("");
    absl::Notification answered;
    Ask<Response>(channel, method, request, deadline, [&](absl::StatusOr<Response> response) {
      answer = std::move(response);
      answered.Notify();
    });
    answered.WaitForNotification();
    return answer;
  }

  // Cancels all calls and blocks until each has called its `done`. Idempotent. An I/O thread must not call this.
  void Stop();

 private:
  absl::Mutex mu_;
  bool stopped_ ABSL_GUARDED_BY(mu_) = false;
  uint64_t last_ ABSL_GUARDED_BY(mu_) = 0;
  // Maps ids to pending calls. The pointer is null while Ask() is still starting the call.
  std::map<uint64_t, std::shared_ptr<ClientCall>> calls_ ABSL_GUARDED_BY(mu_);
};

// Makes one call on a connection of its own, and blocks until it has ended.
template <typename Response, typename Request>
absl::StatusOr<Response> AskOnce(const Url& url, const std::shared_ptr<TlsSource>& tls, const std::string& method,
                                 const Request& request, absl::Duration timeout) {
  constexpr size_t kAnswerBytesMax = 4U << 20;
  ClientIo io("peer-ask");
  if (!io.status().ok()) return io.status();
  const ClientConnection::Options options{.message_bytes_max = kAnswerBytesMax, .dial = {.tls = tls}};
  RpcChannel channel(&io, {url}, options.WithTimeoutsOfAtLeast(timeout));
  PeerCalls calls;
  return calls.AskAndWait<Response>(&channel, method, request, Clock::Real().Now() + timeout);
}

}  // namespace keel::server
