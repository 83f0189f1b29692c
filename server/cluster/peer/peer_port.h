#pragma once

#include <memory>
#include <set>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "base/url.h"
#include "server/transport/net/acceptor.h"
#include "server/transport/net/client_io.h"
#include "server/transport/net/listen_socket.h"
#include "server/transport/net/refusal_log.h"
#include "server/transport/net/tls_handshakes.h"
#include "server/transport/net/tls_source.h"
#include "server/transport/rpc/rpc_server.h"

namespace keel::server {

// Accepts the connections of other members and serves them on two threads. Streams of Raft messages have their own
// thread, because they may wait for the disk and must not delay other calls.
//
// All methods run on the I/O thread, except the constructor, Bind(), Start() and Stop().
class PeerPort {
 public:
  struct Options {
    size_t message_bytes_max = 64u << 20;
    std::shared_ptr<TlsSource> tls;  // The URLs that ask for TLS use these settings.
    // Whether a caller's certificate must be valid for the caller's address.
    bool checks_addresses = true;
    absl::Duration election_timeout = absl::Seconds(1);  // A caller gets at least this long to answer a ping.
  };

  // `io` and `methods` must outlive the port. All methods must be added before Start().
  PeerPort(ClientIo* io, const Options& options, const RpcMethods* methods);
  // REQUIRES: stopped, or never started.
  ~PeerPort();

  // Fails with kUnavailable and a text such as "listen tcp ADDRESS: bind: address already in use".
  absl::Status Bind(const std::vector<Url>& urls);
  void Start();
  // Closes the listeners and all connections. It blocks and is idempotent. The I/O thread must not call it.
  void Stop();

  // The number of failed TLS handshakes.
  uint64_t refused_handshakes() const { return handshakes_ == nullptr ? 0 : handshakes_->failed(); }

 private:
  class Arrival;

  void OnAccepted(Connection connection);
  // Takes a connection that has completed its TLS handshake.
  void OnTlsAccepted(Connection connection);
  void OnFirstBytes(Arrival* arrival);
  void Refuse(int fd, std::string_view why);
  void Forget(Arrival* arrival);
  RpcServer::Options ServerOptions() const;

  ClientIo& io_;
  const Options options_;
  const RpcMethods& methods_;
  std::vector<ListenSocket> bound_;  // Holds the sockets between Bind() and Start().
  std::vector<std::unique_ptr<Acceptor>> acceptors_;
  std::unique_ptr<TlsHandshakes> handshakes_;  // Null if no URL uses TLS.
  std::set<std::shared_ptr<Arrival>> arrivals_;
  RefusalLog refusals_{"peer"};
  std::unique_ptr<RpcServer> streams_;  // Serves the streams of Raft messages.
  std::unique_ptr<RpcServer> calls_;    // Serves all other calls.
  bool closed_ = false;                 // Only the I/O thread uses this.
  bool stopped_ = false;                // Only the caller of Stop() uses this.
};

}  // namespace keel::server
