#include "server/layers/zookeeper/port/port.h"

#include <openssl/rand.h>
#include <boost/asio/ip/tcp.hpp>
#include <list>
#include "absl/time/clock.h"
#include "base/check.h"
#include "base/ip_address.h"
#include "base/status_macros.h"
#include "server/layers/zookeeper/port/conversation.h"
#include "server/layers/zookeeper/port/subject_name.h"
#include "server/transport/net/acceptor.h"
#include "server/transport/net/byte_stream.h"
#include "server/transport/net/io_loop.h"
#include "server/transport/net/peer_address.h"
#include "server/transport/net/tls_handshakes.h"

namespace keel::server::zookeeper {
namespace {

using boost::system::error_code;

constexpr int kDescriptorsKept = 200;
constexpr size_t kBytesPerCall = 64 << 10;

int64_t SecretNumber() {
  int64_t number = 0;
  KEEL_CHECK(RAND_bytes(reinterpret_cast<unsigned char*>(&number), sizeof number) == 1);
  return number;
}

Peer PeerOf(const Connection& connection) {
  Peer peer{.origin = {.address = RemoteAddress(connection.fd())}};
  const std::string& address = peer.origin.address;
  if (const auto ip = IpAddress::Parse(address.substr(0, address.rfind(':'))); ip.has_value())
    peer.identities.push_back({"ip", ip->ToString()});
  if (const X509* const certificate = connection.peer_certificate())
    peer.identities.push_back({"x509", SubjectNameOf(certificate)});
  boost::asio::ip::tcp::endpoint local;
  auto size = static_cast<socklen_t>(local.capacity());
  if (getsockname(connection.fd(), local.data(), &size) == 0) peer.local_port = local.port();
  return peer;
}

// Moves bytes between a socket and its conversation. Each owns the other until the conversation ends.
class Socket : public std::enable_shared_from_this<Socket> {
 public:
  Socket(boost::asio::io_context& context, Connection connection) : stream_(context, std::move(connection)) {}

  void Start(Service* service, Peer peer) {
    conversation_ = service->Accept(std::move(peer), [self = shared_from_this()] { self->Pump(); });
    Pump();
  }

 private:
  void Pump() {
    const std::shared_ptr<Conversation> conversation = conversation_;
    if (conversation == nullptr) return;
    if (conversation->has_ended()) {
      stream_.EndWrites();
      stream_.Close();
      conversation_ = nullptr;
    } else if (!Write() || !Read()) {
      conversation->Abort();
    }
  }

  // Sets the flag until the socket is ready.
  auto Await(bool* is_waiting) {
    *is_waiting = true;
    return [self = shared_from_this(), is_waiting](error_code) {
      *is_waiting = false;
      self->Pump();
    };
  }

  // These two return false if the connection is broken.
  bool Write() {
    while (!awaits_room_ && !conversation_->output().empty()) {
      const std::string_view bytes = conversation_->output().substr(0, kBytesPerCall);
      const ssize_t sent = stream_.Write(bytes.data(), bytes.size());
      if (sent < 0 && errno != EAGAIN && errno != EINTR) return false;
      sent < 0 ? stream_.AwaitRoom(Await(&awaits_room_)) : conversation_->OnSent(static_cast<size_t>(sent));
    }
    return true;
  }

  bool Read() {
    while (!awaits_input_ && conversation_->wants_input()) {
      char bytes[kBytesPerCall];
      const ssize_t size = stream_.Read(bytes, sizeof bytes);
      if (size < 0 && errno != EAGAIN && errno != EINTR) return false;
      if (size == 0) conversation_->OnEndOfInput();
      if (size > 0) conversation_->Receive({bytes, static_cast<size_t>(size)});
      if (size < std::ssize(bytes)) stream_.AwaitInput(Await(&awaits_input_));
    }
    return true;
  }

  ByteStream stream_;
  std::shared_ptr<Conversation> conversation_;
  bool awaits_input_ = false;
  bool awaits_room_ = false;
};

class PortImpl final : public Port {
 public:
  PortImpl(const Options& options, const Parts& parts)
      : parts_(parts),
        service_(options,
                 {.post = std::bind_front(&IoLoop::Post, loop_),
                  .random = SecretNumber,
                  .unix_millis = [] { return absl::ToUnixMillis(absl::Now()); },
                  .report = parts.report},
                 parts.store) {}
  ~PortImpl() override { PortImpl::Stop(); }

  absl::Status Listen(const Url& address) {
    KEEL_ASSIGN_OR_RETURN(const ListenSocket socket, OpenListenSocket(address));
    acceptors_.emplace_back(
        loop_->context(), socket, Acceptor::Options{"ZooKeeper", kDescriptorsKept},
        [this, is_tls = address.is_tls()](int fd) { is_tls ? handshakes_->Begin(fd) : Adopt(Connection(fd)); });
    if (!address.is_tls() || handshakes_ != nullptr) return absl::OkStatus();
    handshakes_ = std::make_unique<TlsHandshakes>(
        TlsHandshakes::Options{.endpoint = "ZooKeeper", .http2 = false}, parts_.tls, [this](Connection connection) {
          loop_->Post(
              [this, shared = std::make_shared<Connection>(std::move(connection))] { Adopt(std::move(*shared)); });
        });
    return absl::OkStatus();
  }

  const Service::Counts& counts() const override { return service_.counts(); }

  void Start() override {
    for (Acceptor& acceptor : acceptors_) acceptor.Accept();
    TickLater();
    loop_->Start("zookeeper");
  }

  void Stop() override {
    if (handshakes_ != nullptr) handshakes_->Stop();
    loop_->Post([this] {
      is_stopped_ = true;
      for (Acceptor& acceptor : acceptors_) acceptor.Close();
      timer_.cancel();
      service_.AbortAll();
    });
    loop_->Join();
  }

 private:
  void Adopt(Connection connection) {
    Peer peer = PeerOf(connection);
    const absl::StatusOr<FairShare::Ticket> ticket = parts_.connections->Take(HolderAt(peer.origin.address));
    if (!ticket.ok() || is_stopped_) return;
    connection.ticket() = *ticket;
    std::make_shared<Socket>(loop_->context(), std::move(connection))->Start(&service_, std::move(peer));
  }

  void TickLater() {
    timer_.expires_after(absl::ToChronoMilliseconds(Service::kTickInterval));
    timer_.async_wait([this](error_code) {
      if (is_stopped_) return;
      service_.Tick();
      TickLater();
    });
  }

  const Parts parts_;
  const std::shared_ptr<IoLoop> loop_ = std::make_shared<IoLoop>();
  Service service_;
  boost::asio::steady_timer timer_{loop_->context()};
  std::unique_ptr<TlsHandshakes> handshakes_;
  std::list<Acceptor> acceptors_;
  bool is_stopped_ = false;
};

}  // namespace

absl::StatusOr<std::unique_ptr<Port>> Port::Bind(const std::vector<Url>& addresses, const Options& options,
                                                 const Parts& parts) {
  auto port = std::make_unique<PortImpl>(options, parts);
  for (const Url& address : addresses) KEEL_RETURN_IF_ERROR(port->Listen(address));
  return port;
}

}  // namespace keel::server::zookeeper
