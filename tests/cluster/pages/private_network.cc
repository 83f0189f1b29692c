#include "tests/cluster/pages/private_network.h"

#include <arpa/inet.h>
#include <net/if.h>
#include <netinet/in.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstring>

#include "base/check.h"

namespace keel::test {

bool EnterPrivateNetwork() {
  constexpr int kOwn = CLONE_NEWNET | CLONE_NEWPID;
  if (unshare(kOwn) != 0 && unshare(CLONE_NEWUSER | kOwn) != 0) return false;
  // Bring up the loopback interface, which is down in a new network namespace.
  const int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  KEEL_CHECK_GE(fd, 0);
  ifreq loopback = {};
  std::strcpy(loopback.ifr_name, "lo");
  loopback.ifr_flags = IFF_UP;
  KEEL_CHECK_EQ(ioctl(fd, SIOCSIFFLAGS, &loopback), 0);
  close(fd);
  return true;
}

bool IsFree(int port) {
  const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  KEEL_CHECK_GE(fd, 0);
  const int on = 1;
  KEEL_CHECK_EQ(setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on), 0);
  sockaddr_in address = {};
  address.sin_family = AF_INET;
  address.sin_port = htons(static_cast<uint16_t>(port));
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  const bool is_free = bind(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0;
  close(fd);
  return is_free;
}

}  // namespace keel::test
