#pragma once

#include <memory>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "absl/synchronization/mutex.h"
#include "absl/time/time.h"
#include "base/url.h"
#include "server/transport/net/client_io.h"
#include "server/transport/rpc/client_connection.h"

namespace keel::server {

// Calls to one server, at whichever of its URLs it answers: over one connection, which is made when the first call
// needs it, and anew, to the next URL, when it has broken. Calls that have begun go on when the channel is gone.
//
// Thread-safe.
class RpcChannel {
 public:
  // REQUIRES: `urls` is not empty. `io` outlives the calls.
  RpcChannel(ClientIo* io, std::vector<Url> urls, const ClientConnection::Options& options);
  ~RpcChannel();
  RpcChannel(const RpcChannel&) = delete;
  RpcChannel& operator=(const RpcChannel&) = delete;

  // A call of `method` ("/package.Service/Method"), whose owner keeps it until it has ended. Its deadline is of
  // Clock::Real(); InfiniteFuture: none.
  std::shared_ptr<ClientCall> Begin(const std::string& method, absl::Time deadline,
                                    const ClientConnection::CallEvents& events);

  // One request and one answer, which `done` gets on the I/O thread. To be kept as above.
  std::shared_ptr<ClientCall> Ask(const std::string& method, std::string request, absl::Time deadline,
                                  absl::AnyInvocable<void(absl::StatusOr<std::string>)> done);

 private:
  std::shared_ptr<ClientConnection> Usable();

  ClientIo& io_;
  const std::vector<Url> urls_;
  const ClientConnection::Options options_;
  absl::Mutex mu_;
  size_t next_ ABSL_GUARDED_BY(mu_) = 0;  // Of urls_, for the next connection.
  std::shared_ptr<ClientConnection> connection_ ABSL_GUARDED_BY(mu_);
};

}  // namespace keel::server
