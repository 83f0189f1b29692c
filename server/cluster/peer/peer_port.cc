#include "server/cluster/peer/peer_port.h"

#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <cerrno>
#include <chrono>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/synchronization/notification.h"
#include "base/check.h"
#include "base/status_macros.h"
#include "server/cluster/peer/caller_address.h"
#include "server/transport/net/byte_stream.h"
#include "server/transport/net/peer_address.h"
#include "server/transport/rpc/client_session.h"

namespace keel::server {
namespace {

namespace asio = boost::asio;

// A new connection is closed unless it sends enough bytes within this time to identify its protocol.
constexpr auto kFirstBytesTimeout = std::chrono::seconds(10);
constexpr size_t kArrivalsMax = 1024;
// This many of the process's file descriptors are kept for the Raft log.
constexpr int kReservedDescriptors = 20;
// The flow-control window is large, because round trips between members may be long.
constexpr uint32_t kPeerWindowBytes = 16u << 20;

constexpr std::string_view kPreface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
constexpr std::string_view kNotForClients =
    "HTTP/1.0 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\n\r\n"
    "this port is for the members of the cluster; clients use that of --listen-client-urls\n";

// Returns "10.0.0.1" for "10.0.0.1:4711" and "::1" for "[::1]:4711". An IPv4-mapped address is returned as IPv4.
std::string HostOf(const std::string& address) {
  constexpr std::string_view kMapped = "::ffff:";
  std::string host = address.substr(0, address.rfind(':'));
  if (host.starts_with('[')) host = host.substr(1, host.size() - 2);
  if (host.starts_with(kMapped) && host.find('.') != std::string::npos) host.erase(0, kMapped.size());
  return host;
}

}  // namespace

// A new connection whose first bytes have yet to show whether it carries Raft messages or other RPCs.
class PeerPort::Arrival : public std::enable_shared_from_this<Arrival> {
 public:
  Arrival(PeerPort* port, Connection connection)
      : port_(*port), stream_(port->io_.context(), std::move(connection)), timer_(port->io_.context()) {}

  void Start() {
    if (!stream_.is_open()) return Close();
    timer_.expires_after(kFirstBytesTimeout);
    timer_.async_wait([self = shared_from_this()](boost::system::error_code error) {
      if (!error) self->Close();
    });
    Read();  // Reads before waiting, because the TLS handshake may have buffered some bytes.
  }

  void Close() {
    if (std::exchange(closed_, true)) return;
    timer_.cancel();
    stream_.Close();
    port_.Forget(this);
  }

  // Releases the connection, so that an RPC server can take it over.
  Connection Leave() {
    timer_.cancel();
    closed_ = true;
    return stream_.Release();
  }

  ByteStream& stream() { return stream_; }
  const std::string& read() const { return read_; }
  bool is_message_stream() const { return read_.starts_with(ClientSession::MarkedFirstBytes()); }

 private:
  void Read() {
    if (closed_) return;
    std::array<char, 4096> buffer;
    const ssize_t size = stream_.Read(buffer.data(), buffer.size());
    if (size < 0 && (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR)) return Await();
    if (size <= 0) return Close();
    read_.append(buffer.data(), static_cast<size_t>(size));
    // Keeps reading while the bytes so far are an incomplete prefix of the Raft stream's preface.
    const std::string_view marked = ClientSession::MarkedFirstBytes();
    const std::string_view begin = std::string_view(read_).substr(0, marked.size());
    const bool is_undecided = begin.size() < marked.size() && marked.starts_with(begin);
    if (is_undecided) return Await();
    port_.OnFirstBytes(this);
  }

  void Await() {
    stream_.AwaitInput([self = shared_from_this()](boost::system::error_code error) {
      if (!error) self->Read();
    });
  }

  PeerPort& port_;
  ByteStream stream_;
  asio::steady_timer timer_;
  std::string read_;
  bool closed_ = false;
};

PeerPort::PeerPort(ClientIo* io, const Options& options, const RpcMethods* methods)
    : io_(*io), options_(options), methods_(*methods) {}

PeerPort::~PeerPort() { CloseListenSockets(bound_); }

absl::Status PeerPort::Bind(const std::vector<Url>& urls) {
  KEEL_ASSIGN_OR_RETURN(bound_, OpenListenSockets(urls));
  return absl::OkStatus();
}

RpcServer::Options PeerPort::ServerOptions() const {
  return {.session = {.message_bytes_max = options_.message_bytes_max,
                      .ping_min_time = absl::ZeroDuration(),
                      .call_window_bytes = kPeerWindowBytes,
                      .connection_window_bytes = int32_t{kPeerWindowBytes}},
          .keepalive_interval = absl::Seconds(5),
          .keepalive_timeout = std::max(absl::Seconds(5), options_.election_timeout)};
}

void PeerPort::Start() {
  RpcServer::Options server = ServerOptions();
  server.thread_name = "peer-raft";
  streams_ = RpcServer::Start(server, &methods_);
  server.thread_name = "peer-calls";
  calls_ = RpcServer::Start(server, &methods_);
  const bool any_tls =
      std::any_of(bound_.begin(), bound_.end(), [](const auto& socket) { return socket.url.is_tls(); });
  if (any_tls) {
    KEEL_CHECK(options_.tls != nullptr);
    handshakes_ = std::make_unique<TlsHandshakes>(
        TlsHandshakes::Options{.endpoint = "peer"}, options_.tls, [this](Connection connection) {
          asio::post(io_.context(), [this, shared = std::make_shared<Connection>(std::move(connection))] {
            if (!closed_) OnTlsAccepted(std::move(*shared));
          });
        });
  }
  asio::post(io_.context(), [this] {
    for (const ListenSocket& socket : bound_) {
      acceptors_.push_back(std::make_unique<Acceptor>(
          io_.context(), socket,
          Acceptor::Options{.endpoint = "peer", .descriptors_kept_for_else = kReservedDescriptors},
          [this, is_tls = socket.url.is_tls()](int fd) {
            is_tls ? handshakes_->Begin(fd) : OnAccepted(Connection(fd));
          }));
      acceptors_.back()->Accept();
    }
    bound_.clear();
  });
}

void PeerPort::Stop() {
  if (std::exchange(stopped_, true) || streams_ == nullptr) return;
  absl::Notification closed;
  asio::post(io_.context(), [&] {
    closed_ = true;
    for (const auto& acceptor : acceptors_) acceptor->Close();
    acceptors_.clear();
    const auto arrivals = std::exchange(arrivals_, {});
    for (const auto& arrival : arrivals) arrival->Close();
    closed.Notify();
  });
  closed.WaitForNotification();
  if (handshakes_ != nullptr) handshakes_->Stop();
  calls_->Stop();
  streams_->Stop();
}

void PeerPort::OnTlsAccepted(Connection connection) {
  const X509* const certificate = connection.peer_certificate();
  if (!options_.checks_addresses || certificate == nullptr) return OnAccepted(std::move(connection));
  const std::string address = HostOf(RemoteAddress(connection.fd()));
  const CertificateNames names = NamesOf(certificate);
  if (address.empty() || IsForAddress(names, address)) return OnAccepted(std::move(connection));

  auto shared = std::make_shared<Connection>(std::move(connection));
  auto is_for_it = std::make_shared<bool>(false);
  const auto decide = [this, shared, is_for_it, names, address] {
    if (closed_) return;
    if (*is_for_it) return OnAccepted(std::move(*shared));
    Refuse(shared->fd(),
           absl::StrCat("the certificate of the caller is for ", names.ToString(), ", and not for ", address,
                        ", from where it calls; make one for that address, or set "
                        "--peer-skip-client-san-verification"));
  };
  const bool asks = !names.hosts.empty() &&
                    io_.lookups().Run([is_for_it, names, address] { *is_for_it = IsForHostAt(names, address); },
                                      [this, decide] { asio::post(io_.context(), decide); });
  if (!asks) decide();
}

void PeerPort::OnAccepted(Connection connection) {
  if (arrivals_.size() >= kArrivalsMax) return;  // Dropping the connection closes it.
  auto arrival = std::make_shared<Arrival>(this, std::move(connection));
  arrivals_.insert(arrival);
  arrival->Start();
}

void PeerPort::OnFirstBytes(Arrival* arrival) {
  const std::shared_ptr<Arrival> kept = arrival->shared_from_this();
  if (kept->is_message_stream() || kept->read().starts_with(kPreface)) {
    arrivals_.erase(kept);
    return (kept->is_message_stream() ? streams_ : calls_)->TakeOver(kept->Leave(), kept->read());
  }
  const bool speaks_tls = kept->read().starts_with(kTlsHandshakeRecord);
  Refuse(kept->stream().fd(), speaks_tls ? "the caller speaks TLS to a plain-text port; use http://, or https:// in "
                                           "--listen-peer-urls here"
                                         : "the caller is no member: it does not speak HTTP/2");
  if (!speaks_tls) kept->stream().Write(kNotForClients.data(), kNotForClients.size());
  kept->stream().EndWrites();
  kept->Close();
}

void PeerPort::Refuse(int fd, std::string_view why) { refusals_.Write(fd, why); }

void PeerPort::Forget(Arrival* arrival) { arrivals_.erase(arrival->shared_from_this()); }

}  // namespace keel::server
