#pragma once

#include <grpcpp/support/channel_arguments.h>

#include <cstdint>
#include <memory>
#include <optional>

#include "absl/synchronization/mutex.h"

namespace keel::client {

// The socket that gRPC opened last for one channel. gRPC owns the socket, and closes it without notice. Thread-safe.
class ChannelSocket {
 public:
  // Follows the sockets of the channel that will be made from `arguments`. Null if the gRPC library is not version
  // 1.51: the hook for this is public, but the layout of its argument is not.
  static std::shared_ptr<ChannelSocket> Track(grpc::ChannelArguments* arguments);

  void OnOpened(int fd);

  // Empty if there is no socket yet, or if the socket has been closed.
  std::optional<int> FindDescriptor() const;

 private:
  mutable absl::Mutex mu_;
  int fd_ ABSL_GUARDED_BY(mu_) = -1;
  std::optional<uint64_t> cookie_ ABSL_GUARDED_BY(mu_);  // SO_COOKIE, which the kernel never reuses, unlike `fd_`.
};

}  // namespace keel::client
