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

// Makes calls to one server over one connection. The first call opens the connection, and a broken one is replaced
// using the server's next URL. Calls in progress outlive the channel.
//
// Thread-safe.
class RpcChannel {
 public:
  // REQUIRES: `urls` is not empty. `io` outlives the calls.
  RpcChannel(ClientIo* io, std::vector<Url> urls, const ClientConnection::Options& options);
  ~RpcChannel();
  RpcChannel(const RpcChannel&) = delete;
  RpcChannel& operator=(const RpcChannel&) = delete;

  // Begins a call of `method` ("/package.Service/Method"). The caller keeps it until it has ended. The deadline is a
  // time of Clock::Real(), or InfiniteFuture.
  std::shared_ptr<ClientCall> Begin(const std::string& method, absl::Time deadline,
                                    const ClientConnection::CallEvents& events);

  // Makes a unary call and runs `done` on the I/O thread. The caller must keep the returned object until the call ends.
  std::shared_ptr<ClientCall> Ask(const std::string& method, std::string request, absl::Time deadline,
                                  absl::AnyInvocable<void(absl::StatusOr<std::string>)> done);

 private:
  std::shared_ptr<ClientConnection> Usable();

  ClientIo& io_;
  const std::vector<Url> urls_;
  const ClientConnection::Options options_;
  absl::Mutex mu_;
  size_t next_ ABSL_GUARDED_BY(mu_) = 0;  // The index in urls_ for the next connection.
  std::shared_ptr<ClientConnection> connection_ ABSL_GUARDED_BY(mu_);
};

}  // namespace keel::server
