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

// The peer port: accepts connections, lets in those of members, and has them served, with the same methods, on one of
// two threads: what a peer's stream of Raft messages brings may have to wait for the disk, and must not hold up other
// calls.
//
// Everything runs on the I/O thread but for the construction, Bind(), Start() and Stop().
class PeerPort {
 public:
  struct Options {
    size_t message_bytes_max = 64u << 20;
    std::shared_ptr<TlsSource> tls;  // For URLs that ask for it.
    // Whoever calls has to do so from where its certificate is for.
    bool checks_addresses = true;
    absl::Duration election_timeout = absl::Seconds(1);  // A caller gets at least this long to answer a ping.
  };

  // `io` outlives this. `methods` are complete when it starts, and outlive it, too.
  PeerPort(ClientIo* io, const Options& options, const RpcMethods* methods);
  // REQUIRES: stopped, or never started.
  ~PeerPort();

  // kUnavailable "listen tcp ADDRESS: bind: address already in use" and the like.
  absl::Status Bind(const std::vector<Url>& urls);
  void Start();
  // Closes the listeners and all connections. Idempotent, blocks; not from the I/O thread.
  void Stop();

  // TLS connections that came to nothing.
  uint64_t refused_handshakes() const { return handshakes_ == nullptr ? 0 : handshakes_->failed(); }

 private:
  class Arrival;

  void OnAccepted(Connection connection);
  // The same after a TLS handshake.
  void OnTlsAccepted(Connection connection);
  void OnFirstBytes(Arrival* arrival);
  void Refuse(int fd, std::string_view why);
  void Forget(Arrival* arrival);
  RpcServer::Options ServerOptions() const;

  ClientIo& io_;
  const Options options_;
  const RpcMethods& methods_;
  std::vector<ListenSocket> bound_;  // Until they have an acceptor.
  std::vector<std::unique_ptr<Acceptor>> acceptors_;
  std::unique_ptr<TlsHandshakes> handshakes_;  // Null: nobody speaks TLS here.
  std::set<std::shared_ptr<Arrival>> arrivals_;
  RefusalLog refusals_{"peer"};
  std::unique_ptr<RpcServer> streams_;  // Of Raft messages.
  std::unique_ptr<RpcServer> calls_;    // All else.
  bool closed_ = false;                 // The I/O thread's.
  bool stopped_ = false;                // The caller of Stop()'s.
};

}  // namespace keel::server
