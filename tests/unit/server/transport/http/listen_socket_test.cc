#include "server/transport/net/listen_socket.h"

#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

namespace keel::server {
namespace {

template <typename Address>
bool CanConnect(const Address& address, int family) {
  const int fd = socket(family, SOCK_STREAM | SOCK_CLOEXEC, 0);
  const bool connected = connect(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0;
  close(fd);
  return connected;
}

TEST(ListenSocketTest, AllAddressesAreThoseOfBothKinds) {
  const auto listening = OpenListenSocket(Url{.host = "0.0.0.0", .port = 0});
  ASSERT_TRUE(listening.ok()) << listening.status();
  EXPECT_EQ(listening->url.host, "0.0.0.0");
  const uint16_t port = htons(listening->url.port);
  EXPECT_TRUE(CanConnect(
      sockaddr_in{.sin_family = AF_INET, .sin_port = port, .sin_addr = {.s_addr = htonl(INADDR_LOOPBACK)}}, AF_INET));
  const sockaddr_in6 v6{.sin6_family = AF_INET6, .sin6_port = port, .sin6_addr = in6addr_loopback};
  const auto other = OpenListenSocket(Url{.host = "::1", .port = 0});
  if (other.ok()) {  // Else this machine has no IPv6.
    EXPECT_TRUE(CanConnect(v6, AF_INET6));
    CloseListenSockets({*other});
  }
  CloseListenSockets({*listening});
}

}  // namespace
}  // namespace keel::server
