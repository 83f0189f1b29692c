#include "server/layers/discovery/dns/port.h"

#include <netinet/in.h>
#include <sys/socket.h>
#include <boost/asio/ip/udp.hpp>
#include <boost/asio/read.hpp>
#include <boost/asio/write.hpp>
#include <chrono>
#include <list>
#include <utility>
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "server/transport/http/http_transport.h"
#include "server/transport/net/acceptor.h"
#include "server/transport/net/fair_share.h"
#include "server/transport/net/io_loop.h"
#include "server/transport/net/peer_address.h"
#include "server/transport/net/tls_handshakes.h"

namespace keel::server::dns {
namespace {

namespace asio = boost::asio;
using asio::ip::udp;
using boost::system::error_code;

constexpr int kConnectionsMax = 1024;
constexpr int kDescriptorsKept = 200;
constexpr int kDatagramsPerTurn = 64;
// A client has this long to send a query and to take its reply.
constexpr auto kExchangeTime = std::chrono::seconds(10);

// Answers the queries of one connection in order. Each message has its length before it (RFC 7766).
class TcpClient : public std::enable_shared_from_this<TcpClient> {
 public:
  TcpClient(asio::io_context& context, Connection connection, std::string sender, const Port::Handler* handler)
      : socket_(context, std::move(connection)), sender_(std::move(sender)), handler_(*handler) {}

  void ReadLength() {
    socket_.expires_after(kExchangeTime);
    asio::async_read(socket_, asio::buffer(&length_, sizeof length_), Then(&TcpClient::ReadQuery));
  }

 private:
  // The connection closes when a step fails or starts no further one.
  std::function<void(error_code, size_t)> Then(void (TcpClient::*step)()) {
    return [self = shared_from_this(), step](error_code error, size_t) {
      if (!error) (*self.*step)();
    };
  }

  void ReadQuery() {
    if (ntohs(length_) > kQueryBytesMax) return;
    message_.resize(ntohs(length_));
    asio::async_read(socket_, asio::buffer(message_), Then(&TcpClient::WriteReply));
  }

  void WriteReply() {
    message_ = handler_(message_, Transport::kTcp, sender_);
    if (message_.empty()) return;
    length_ = htons(static_cast<uint16_t>(message_.size()));
    message_.insert(0, reinterpret_cast<const char*>(&length_), sizeof length_);
    asio::async_write(socket_, asio::buffer(message_), Then(&TcpClient::ReadLength));
  }

  HttpTransport socket_;  // It is a plain stream with TLS and timeouts.
  const std::string sender_;
  const Port::Handler& handler_;
  uint16_t length_ = 0;  // In network byte order.
  std::string message_;
};

// Binds `socket` to the address of a TCP socket, and has it report to which address each datagram was sent.
error_code BindBeside(int tcp_fd, udp::socket* socket) {
  udp::endpoint at;
  auto size = static_cast<socklen_t>(at.capacity());
  getsockname(tcp_fd, at.data(), &size);
  error_code error;
  socket->assign(at.protocol(), ::socket(at.protocol().family(), SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0), error);
  const auto set = [socket](int level, int option, int value) {
    setsockopt(socket->native_handle(), level, option, &value, sizeof value);
  };
  if (at.address().is_v6()) {
    set(IPPROTO_IPV6, IPV6_V6ONLY, 0);
    set(IPPROTO_IPV6, IPV6_RECVPKTINFO, 1);
  } else {
    set(IPPROTO_IP, IP_PKTINFO, 1);
  }
  if (!error) socket->bind(at, error);
  return error;
}

// A client accepts a reply only from the address that it has asked. So the reply keeps the query's destination as its
// source, and leaves the interface to the routing table.
void KeepOnlyLocalAddress(msghdr* message) {
  cmsghdr* const control = CMSG_FIRSTHDR(message);
  if (control == nullptr) return;
  if (control->cmsg_level == IPPROTO_IP) reinterpret_cast<in_pktinfo*>(CMSG_DATA(control))->ipi_ifindex = 0;
  if (control->cmsg_level == IPPROTO_IPV6) reinterpret_cast<in6_pktinfo*>(CMSG_DATA(control))->ipi6_ifindex = 0;
}

std::string TextOf(const udp::endpoint& sender) {
  asio::ip::address address = sender.address();
  if (address.is_v6() && address.to_v6().is_v4_mapped())
    address = asio::ip::make_address_v4(asio::ip::v4_mapped, address.to_v6());
  return Url{.host = address.to_string(), .port = sender.port()}.Target();
}

class PortImpl final : public Port {
 public:
  explicit PortImpl(Handler handler) : handler_(std::move(handler)) {}

  ~PortImpl() override {
    if (handshakes_.has_value()) handshakes_->Stop();
    loop_.Post([this] {
      handler_ = [](auto&&...) { return std::string(); };  // This ends a connection that keeps asking.
      for (Acceptor& acceptor : acceptors_) acceptor.Close();
      error_code ignored;
      for (udp::socket& socket : sockets_) socket.close(ignored);
      loop_.context().stop();
    });
    loop_.Join();
  }

  absl::Status Bind(const Url& address, const std::shared_ptr<TlsSource>& tls) {
    KEEL_ASSIGN_OR_RETURN(const ListenSocket tcp, OpenListenSocket(address));
    acceptors_.emplace_back(loop_.context(), tcp, Acceptor::Options{"DNS", kDescriptorsKept}, [this, address](int fd) {
      address.is_tls() ? handshakes_->Begin(fd) : Adopt(Connection(fd));
    });
    if (address.is_tls()) {
      const auto adopt = [this](Connection connection) {
        loop_.Post([this, shared = std::make_shared<Connection>(std::move(connection))] { Adopt(std::move(*shared)); });
      };
      if (!handshakes_.has_value())
        handshakes_.emplace(TlsHandshakes::Options{.endpoint = "DNS", .http2 = false}, tls, adopt);
      return absl::OkStatus();
    }
    const error_code error = BindBeside(tcp.fd, &sockets_.emplace_back(loop_.context()));
    return error ? absl::UnavailableError(absl::StrCat("listen udp ", address.Target(), ": bind: ", error.message()))
                 : absl::OkStatus();
  }

  void Start() {
    for (Acceptor& acceptor : acceptors_) acceptor.Accept();
    for (udp::socket& socket : sockets_) AwaitDatagrams(&socket);
    loop_.Start("dns");
  }

 private:
  void Adopt(Connection connection) {
    const std::string sender = RemoteAddress(connection.fd());
    if (const absl::StatusOr<FairShare::Ticket> ticket = connections_.Take(HolderAt(sender)); ticket.ok()) {
      connection.ticket() = *ticket;
      std::make_shared<TcpClient>(loop_.context(), std::move(connection), sender, &handler_)->ReadLength();
    }
  }

  void AwaitDatagrams(udp::socket* socket) {
    socket->async_wait(udp::socket::wait_read, [this, socket](error_code error) {
      if (error) return;
      for (int i = 0; i < kDatagramsPerTurn && AnswerDatagram(socket->native_handle()); ++i) continue;
      AwaitDatagrams(socket);
    });
  }

  // Returns false if no datagram waits. A reply that the socket does not take is dropped, and the client asks again.
  bool AnswerDatagram(int fd) const {
    char packet[kQueryBytesMax];
    alignas(cmsghdr) char control[CMSG_SPACE(sizeof(in6_pktinfo))];
    udp::endpoint sender;
    iovec bytes{packet, sizeof packet};
    msghdr message{.msg_name = sender.data(),
                   .msg_namelen = static_cast<socklen_t>(sender.capacity()),
                   .msg_iov = &bytes,
                   .msg_iovlen = 1,
                   .msg_control = control,
                   .msg_controllen = sizeof control};
    const ssize_t size = recvmsg(fd, &message, MSG_DONTWAIT);
    if (size < 0) return false;
    std::string reply = handler_({packet, static_cast<size_t>(size)}, Transport::kUdp, TextOf(sender));
    bytes = {reply.data(), reply.size()};
    KeepOnlyLocalAddress(&message);
    if (!reply.empty()) sendmsg(fd, &message, MSG_DONTWAIT);
    return true;
  }

  Handler handler_;
  IoLoop loop_;  // It owns the connections, through their pending steps.
  FairShare connections_{"DNS connections", kConnectionsMax};
  std::optional<TlsHandshakes> handshakes_;
  std::list<Acceptor> acceptors_;
  std::list<udp::socket> sockets_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<Port>> Port::Open(const std::vector<Url>& addresses,
                                                 const std::shared_ptr<TlsSource>& tls, Handler handler) {
  auto port = std::make_unique<PortImpl>(std::move(handler));
  for (const Url& address : addresses) KEEL_RETURN_IF_ERROR(port->Bind(address, tls));
  port->Start();
  return port;
}

}  // namespace keel::server::dns
