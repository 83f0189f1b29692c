#include "server/transport/net/dialer.h"

#include <atomic>
#include <boost/asio/error.hpp>
#include <boost/asio/generic/stream_protocol.hpp>
#include <boost/asio/ip/address.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/local/stream_protocol.hpp>
#include <boost/asio/posix/stream_descriptor.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"

namespace keel::server {
namespace {

namespace asio = boost::asio;
using Protocol = asio::generic::stream_protocol;
using Descriptor = asio::posix::stream_descriptor;

absl::Status Unreachable(const std::string& why) { return absl::UnavailableError(why); }

// Everything but Cancel() runs on the I/O thread.
class DiallingImpl final : public Dialling, public std::enable_shared_from_this<DiallingImpl> {
 public:
  DiallingImpl(ClientIo* io, Url url, const DialOptions& options, std::function<void(absl::StatusOr<Connection>)> done)
      : context_(io->context()),
        lookups_(io->lookups()),
        url_(std::move(url)),
        options_(options),
        done_(std::move(done)),
        timer_(context_),
        socket_(context_),
        descriptor_(context_) {}

  void Start() {
    asio::post(context_, [self = shared_from_this()] {
      if (self->Drop()) return;
      const Url& url = self->url_;
      if (url.is_unix()) return self->Connect({Protocol::endpoint(asio::local::stream_protocol::endpoint(url.path))});
      boost::system::error_code is_name;
      const auto address = asio::ip::make_address(url.host, is_name);
      if (is_name) return self->LookUp();
      self->Connect({Protocol::endpoint(asio::ip::tcp::endpoint(address, url.port))});
    });
  }

  void Cancel() override {
    if (cancelled_.exchange(true)) return;
    asio::post(context_, [self = shared_from_this()] { self->Drop(); });
  }

 private:
  // Resolves the host name. A dead name server makes that slow, but it always ends.
  void LookUp() {
    struct Found {
      boost::system::error_code error;
      std::vector<Protocol::endpoint> addresses;
    };
    auto found = std::make_shared<Found>();
    const auto look_up = [found, url = url_] {
      asio::io_context context;  // The lookup has its own context, because it may outlive the shared one.
      for (const auto& entry : asio::ip::tcp::resolver(context).resolve(
               url.host, std::to_string(url.port), asio::ip::resolver_base::numeric_service, found->error)) {
        found->addresses.emplace_back(entry.endpoint());
      }
    };
    const auto report = [self = shared_from_this(), found] {
      asio::post(self->context_, [self, found] {
        if (found->error) {
          return self->End(Unreachable(absl::StrCat("name resolution failed: ", found->error.message())));
        }
        self->Connect(found->addresses);
      });
    };
    if (!lookups_.Run(look_up, report)) End(Unreachable("too many names are being looked up"));
  }

  // Tries the addresses in order. Each gets its own timeout, because one may drop packets. REQUIRES: not empty.
  void Connect(std::vector<Protocol::endpoint> addresses) {
    if (Drop()) return;
    const Protocol::endpoint address = addresses.front();
    addresses.erase(addresses.begin());
    timer_.expires_after(absl::ToChronoNanoseconds(options_.timeout));
    timer_.async_wait([self = shared_from_this()](boost::system::error_code error) {
      if (!error && !self->over_) self->socket_.cancel(error);  // Cancelling ends the attempt at this address.
    });
    socket_.async_connect(address,
                          [self = shared_from_this(), left = std::move(addresses)](boost::system::error_code error) {
                            if (self->Drop()) return;
                            if (error && !left.empty()) {
                              self->socket_.close(error);
                              return self->Connect(left);
                            }
                            if (error == asio::error::operation_aborted)
                              return self->End(Unreachable("no answer in time"));
                            if (error) return self->End(Unreachable(absl::StrCat("cannot connect: ", error.message())));
                            self->OnConnected();
                          });
  }

  void OnConnected() {
    // This check follows the connect, so that kUnauthenticated always means that something listens.
    if (url_.is_tls() && options_.tls == nullptr)
      return End(absl::UnauthenticatedError("TLS is not set up here: set --peer-cert-file and --peer-key-file"));
    boost::system::error_code error;  // Unix sockets lack the option, so the error is ignored.
    socket_.set_option(asio::ip::tcp::no_delay(true), error);
    socket_.native_non_blocking(true, error);
    const int fd = socket_.release(error);
    if (error) return End(Unreachable(absl::StrCat("cannot connect: ", error.message())));
    if (!url_.is_tls()) return End(Connection(fd));
    descriptor_.assign(fd, error);
    if (error) {
      close(fd);
      return End(Unreachable(absl::StrCat("cannot connect: ", error.message())));
    }
    tls_ = TlsSession::ForClient(options_.tls->Current(), fd, options_.checks_host ? url_.host : "");
    timer_.expires_after(absl::ToChronoNanoseconds(options_.handshake_timeout));
    timer_.async_wait([self = shared_from_this()](boost::system::error_code expired) {
      if (!expired) self->End(Unreachable("no answer to the TLS handshake in time"));
    });
    ShakeHands();
  }

  void ShakeHands() {
    if (Drop()) return;
    switch (tls_->Handshake()) {
      case TlsSession::Progress::kDone:
        return End(Connection(descriptor_.release(), std::move(tls_)));
      case TlsSession::Progress::kFailed:
        return End(absl::UnauthenticatedError(absl::StrCat("TLS handshake: ", tls_->error())));
      case TlsSession::Progress::kWantsRead:
        return Await(Descriptor::wait_read);
      case TlsSession::Progress::kWantsWrite:
        return Await(Descriptor::wait_write);
    }
  }

  void Await(Descriptor::wait_type what) {
    descriptor_.async_wait(what, [self = shared_from_this()](boost::system::error_code error) {
      if (!error) self->ShakeHands();
    });
  }

  // Returns true if the attempt has ended or was cancelled. Closes the socket after a cancellation.
  bool Drop() {
    if (!over_ && cancelled_.load()) {
      done_ = nullptr;
      Close();
    }
    return over_;
  }

  void End(absl::StatusOr<Connection> result) {
    if (Drop()) return;
    const auto done = std::exchange(done_, nullptr);
    Close();
    done(std::move(result));
  }

  void Close() {
    over_ = true;
    boost::system::error_code ignored;
    timer_.cancel();
    socket_.close(ignored);
    descriptor_.close(ignored);
  }

  asio::io_context& context_;
  DetachedTasks& lookups_;
  const Url url_;
  const DialOptions options_;
  std::function<void(absl::StatusOr<Connection>)> done_;
  asio::steady_timer timer_;
  Protocol::socket socket_;  // Holds the socket until it is connected.
  Descriptor descriptor_;    // Holds the socket during the TLS handshake.
  std::unique_ptr<TlsSession> tls_;
  bool over_ = false;
  std::atomic<bool> cancelled_{false};
};

}  // namespace

std::shared_ptr<Dialling> Dial(ClientIo* io, const Url& url, const DialOptions& options,
                               std::function<void(absl::StatusOr<Connection>)> done) {
  auto dialling = std::make_shared<DiallingImpl>(io, url, options, std::move(done));
  dialling->Start();
  return dialling;
}

}  // namespace keel::server
