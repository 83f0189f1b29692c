#include "client/src/channel_socket.h"

#include <grpc/support/sync.h>
#include <grpcpp/grpcpp.h>
#include <sys/socket.h>

#include <functional>
#include <type_traits>

namespace keel::client {
namespace {

std::optional<uint64_t> SocketCookie(int fd) {
  uint64_t cookie = 0;
  socklen_t size = sizeof(cookie);
  if (getsockopt(fd, SOL_SOCKET, SO_COOKIE, &cookie, &size) != 0) return std::nullopt;
  return cookie;
}

// Begins as gRPC 1.51 expects of a grpc_socket_mutator, whose header is not installed.
struct SocketMutator {
  struct Functions {
    bool (*on_socket)(int fd, SocketMutator* self);
    int (*compare)(SocketMutator* a, SocketMutator* b);
    void (*destroy)(SocketMutator* self);
    void (*on_socket_with_usage)();  // Optional.
  };

  const Functions* functions;
  gpr_refcount references;
  std::shared_ptr<ChannelSocket> socket;
};
static_assert(std::is_standard_layout_v<SocketMutator>);

bool OnMutatorSocket(int fd, SocketMutator* mutator) {
  mutator->socket->OnOpened(fd);
  return true;
}

int CompareMutators(SocketMutator* a, SocketMutator* b) {
  if (a == b) return 0;
  return std::less<>()(a, b) ? -1 : 1;
}

void DestroyMutator(SocketMutator* mutator) { delete mutator; }

constexpr SocketMutator::Functions kMutatorFunctions = {OnMutatorSocket, CompareMutators, DestroyMutator, nullptr};

}  // namespace

std::shared_ptr<ChannelSocket> ChannelSocket::Track(grpc::ChannelArguments* arguments) {
  if (!grpc::Version().starts_with("1.51.")) return nullptr;
  auto socket = std::make_shared<ChannelSocket>();
  auto* const mutator = new SocketMutator{.functions = &kMutatorFunctions, .references = {}, .socket = socket};
  gpr_ref_init(&mutator->references, 1);  // `arguments` takes this reference over.
  arguments->SetSocketMutator(reinterpret_cast<grpc_socket_mutator*>(mutator));
  return socket;
}

void ChannelSocket::OnOpened(int fd) {
  const absl::MutexLock lock(&mu_);
  fd_ = fd;
  cookie_ = SocketCookie(fd);
}

std::optional<int> ChannelSocket::FindDescriptor() const {
  const absl::MutexLock lock(&mu_);
  if (!cookie_.has_value() || SocketCookie(fd_) != cookie_) return std::nullopt;
  return fd_;
}

}  // namespace keel::client
