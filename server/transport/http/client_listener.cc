#include "server/transport/http/client_listener.h"

#include <algorithm>
#include <functional>
#include <unordered_map>

#include "absl/synchronization/mutex.h"
#include "base/check.h"
#include "base/status_macros.h"
#include "server/transport/http/http_connection.h"
#include "server/transport/net/acceptor.h"
#include "server/transport/net/certificate_names.h"
#include "server/transport/net/io_loop.h"
#include "server/transport/net/listen_socket.h"
#include "server/transport/net/peer_address.h"
#include "server/transport/net/refusal_log.h"

namespace keel::server {
namespace {

class ClientListenerImpl final : public ClientListener {
 public:
  ClientListenerImpl(const Options& options, std::vector<ListenSocket> sockets) : loop_(std::make_shared<IoLoop>()) {
    context_.options = options;
    context_.io = &loop_->context();
    context_.closed = [this](HttpConnection* connection) { connections_.erase(connection); };
    context_.post = [weak = std::weak_ptr<IoLoop>(loop_)](std::function<void()> work) {
      if (auto loop = weak.lock()) loop->Post(std::move(work));
    };
    for (const ListenSocket& socket : sockets) {
      addresses_.push_back(socket.url);
      acceptors_.push_back(std::make_unique<Acceptor>(
          loop_->context(), socket,
          Acceptor::Options{.endpoint = options.handshakes.endpoint,
                            .descriptors_kept_for_else = options.descriptors_kept_for_else},
          [this, socket](int fd) {
            socket.url.is_tls() ? handshakes_->Begin(fd, socket.allows_plain_text) : Admit(Connection(fd));
          }));
    }
  }

  ~ClientListenerImpl() override { Stop(); }

  void HandOverHttp2(std::function<void(Connection connection, std::string_view read)> take) override {
    context_.take_http2 = std::move(take);
  }

  void UseTls(std::shared_ptr<TlsSource> source) override {
    if (!AnyTls()) return;
    TlsHandshakes::Options options = context_.options.handshakes;
    options.http2 = context_.take_http2 != nullptr;
    // A connection that comes out of its handshake too late is closed.
    handshakes_ = std::make_unique<TlsHandshakes>(options, source, [this](Connection connection) {
      loop_->Post([this, shared = std::make_shared<Connection>(std::move(connection))] {
        if (!context_.leaving) Admit(std::move(*shared));
      });
    });
  }
  uint64_t refused_handshakes() const override { return handshakes_ == nullptr ? 0 : handshakes_->failed(); }

  void Start(HttpHandler* handler) override {
    absl::MutexLock lock(&mu_);
    KEEL_CHECK(!started_);
    if (stopped_) return;
    KEEL_CHECK(!AnyTls() || handshakes_ != nullptr) << " UseTls()";
    started_ = true;
    context_.handler = handler;
    for (const auto& acceptor : acceptors_) acceptor->Accept();
    if (!acceptors_.empty()) loop_->Start("client-http");
  }

  void Serve(HttpRequest request, HttpDone done) override {
    auto asked = std::make_shared<std::pair<HttpRequest, HttpDone>>(std::move(request), std::move(done));
    loop_->Post([this, asked] { context_.handler->Handle(std::move(asked->first), std::move(asked->second)); });
  }

  void StopAccepting() override {
    loop_->Post([this] { LetNobodyIn(); });
  }

  void Stop() override {
    absl::MutexLock lock(&mu_);
    if (stopped_) return;
    stopped_ = true;
    if (handshakes_ != nullptr) handshakes_->Stop();
    if (started_) {
      loop_->Post([this] { CloseAll(); });
    } else {
      CloseAll();
    }
    loop_->Join();
  }

  std::vector<Url> addresses() const override { return addresses_; }

 private:
  bool AnyTls() const {
    return std::any_of(addresses_.begin(), addresses_.end(), [](const Url& url) { return url.is_tls(); });
  }

  void Admit(Connection accepted) {
    if (connections_.size() >= context_.options.connections_max) return;  // Which closes it.
    if (FairShare* const share = context_.options.share) {
      const X509* const certificate = accepted.peer_certificate();
      const std::string name = certificate == nullptr ? "" : CommonNameOf(certificate);
      const auto ticket = share->Take(name.empty() ? HolderAt(RemoteAddress(accepted.fd())) : "certificate " + name);
      if (!ticket.ok()) return refusals_.Write(accepted.fd(), std::string(ticket.status().message()));
      accepted.ticket() = *ticket;
    }
    auto connection = std::make_shared<HttpConnection>(std::move(accepted), &context_);
    connections_.emplace(connection.get(), connection);
    connection->Start();
  }

  void LetNobodyIn() {
    for (const auto& acceptor : acceptors_) acceptor->Close();
    context_.leaving = true;
  }

  void CloseAll() {
    LetNobodyIn();
    const auto connections = connections_;  // Which shrinks meanwhile.
    for (const auto& [raw, connection] : connections) connection->Leave();
  }

  const std::shared_ptr<IoLoop> loop_;
  std::vector<Url> addresses_;
  HttpConnection::Context context_;  // The I/O thread's once started.

  std::unique_ptr<TlsHandshakes> handshakes_;  // Null: nobody speaks TLS here.

  absl::Mutex mu_;  // Start and Stop; not taken by the I/O thread.
  bool started_ ABSL_GUARDED_BY(mu_) = false;
  bool stopped_ ABSL_GUARDED_BY(mu_) = false;

  // The I/O thread's. Destroyed before the loop, connections first.
  RefusalLog refusals_{"client"};
  std::vector<std::unique_ptr<Acceptor>> acceptors_;
  std::unordered_map<HttpConnection*, std::shared_ptr<HttpConnection>> connections_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<ClientListener>> ClientListener::Bind(const Options& options) {
  KEEL_ASSIGN_OR_RETURN(std::vector<ListenSocket> sockets, OpenListenSockets(options.listen));
  return std::make_unique<ClientListenerImpl>(options, std::move(sockets));
}

}  // namespace keel::server
