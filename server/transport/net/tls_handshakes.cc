#include "server/transport/net/tls_handshakes.h"

#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <boost/asio/posix/stream_descriptor.hpp>
#include <boost/asio/steady_timer.hpp>
#include <cerrno>
#include <chrono>
#include <iterator>
#include <list>
#include <string_view>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/string_view.h"
#include "server/transport/net/io_loop.h"
#include "server/transport/net/refusal_log.h"

namespace keel::server {
namespace {

namespace asio = boost::asio;
using Descriptor = asio::posix::stream_descriptor;

// A refused connection stays open this long. Closing it with unread input would reset it before the client reads the
// reason.
constexpr auto kRefusalLinger = std::chrono::milliseconds(500);
constexpr auto kBetweenLooks = std::chrono::seconds(1);

constexpr absl::string_view kPlainText = "this port speaks TLS; use https:// and the certificate of its authority";

// Returns the answer to a client that speaks plain HTTP to a TLS port, in the client's HTTP version.
std::string PlainAnswer(std::string_view first_bytes, bool is_peer) {
  if (!first_bytes.starts_with("PRI ")) {
    return absl::StrCat("HTTP/1.0 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\n\r\n", kPlainText,
                        "\n");
  }
  // HTTP/2: empty settings, then GOAWAY with INADEQUATE_SECURITY (RFC 9113, sections 6.5 and 6.8).
  // Only members get the settings. gRPC's libraries would take them for a success, and reconnect without a pause or an
  // error until their deadline.
  std::string answer(std::string_view("\0\0\0\x04\0\0\0\0\0", is_peer ? 9 : 0));
  answer.append(std::string_view("\0\0", 2));
  answer.push_back(static_cast<char>(8 + kPlainText.size()));
  answer.append(std::string_view("\x07\0\0\0\0\0\0\0\0\0\0\0\0\x0c", 14));
  answer.append(ToStd(kPlainText));
  return answer;
}

}  // namespace

// The handshakes of one thread. Everything but Begin() and Stop() runs there.
class TlsHandshakes::Thread : public std::enable_shared_from_this<Thread> {
 public:
  Thread(const Options& options, std::shared_ptr<TlsSource> source, std::function<void(Connection)> done,
         std::shared_ptr<std::atomic<uint64_t>> failed)
      : options_(options),
        source_(std::move(source)),
        done_(std::move(done)),
        failed_(std::move(failed)),
        log_(options.endpoint),
        look_(loop_.context()) {}

  void Start() {
    LookAtFiles();
    loop_.Start("tls-handshake");
  }

  void Begin(int fd, bool allows_plain_text) {
    // The posted task owns the socket, so a task that never runs closes it.
    auto connection = std::make_shared<Connection>(fd);
    loop_.Post([self = shared_from_this(), connection, allows_plain_text] {
      if (!self->stopping_) self->Add(std::move(*connection), allows_plain_text);
    });
  }

  void Stop();

 private:
  class Handshake;
  using Handshakes = std::list<std::shared_ptr<Handshake>>;

  void Add(Connection connection, bool allows_plain_text);
  void Refused(int fd, absl::string_view why);

  void LookAtFiles() {
    look_.expires_after(kBetweenLooks);
    look_.async_wait([self = weak_from_this()](boost::system::error_code error) {
      const auto thread = self.lock();
      if (error || thread == nullptr || thread->stopping_) return;
      thread->source_->Current();
      thread->LookAtFiles();
    });
  }

  const Options options_;
  const std::shared_ptr<TlsSource> source_;
  const std::function<void(Connection)> done_;
  const std::shared_ptr<std::atomic<uint64_t>> failed_;
  RefusalLog log_;
  IoLoop loop_;
  asio::steady_timer look_;
  Handshakes handshakes_;  // The oldest first.
  bool stopping_ = false;
};

class TlsHandshakes::Thread::Handshake : public std::enable_shared_from_this<Handshake> {
 public:
  Handshake(Thread* thread, Connection connection)
      : thread_(*thread),
        tls_(std::make_unique<TlsSession>(thread->source_->Current(), connection.fd(), thread->options_.http2)),
        socket_(thread->loop_.context()),
        timer_(thread->loop_.context()) {
    boost::system::error_code error;
    socket_.assign(connection.fd(), error);
    if (!error) connection.ReleaseSocket();
  }

  void Start(Handshakes::iterator place, bool allows_plain_text) {
    place_ = place;
    timer_.expires_after(absl::ToChronoNanoseconds(thread_.options_.timeout));
    timer_.async_wait([self = shared_from_this()](boost::system::error_code error) {
      if (!error) self->GiveUp("the handshake took too long");
    });
    allows_plain_text ? PeekAtFirstByte() : Step();
  }

  void GiveUp(absl::string_view why) {
    if (closed_) return;
    if (!refused_) thread_.Refused(socket_.native_handle(), why);
    Close();
  }

  void Close() {
    if (std::exchange(closed_, true)) return;
    const auto self = shared_from_this();
    boost::system::error_code ignored;
    socket_.close(ignored);
    timer_.cancel();
    thread_.handshakes_.erase(place_);
  }

 private:
  void PeekAtFirstByte() {
    if (closed_) return;
    char first = 0;
    const ssize_t size = recv(socket_.native_handle(), &first, 1, MSG_PEEK | MSG_DONTWAIT);
    if (size < 0 && (errno == EAGAIN || errno == EINTR))
      return Await(Descriptor::wait_read, &Handshake::PeekAtFirstByte);
    if (size <= 0 || first == kTlsHandshakeRecord) return Step();
    tls_ = nullptr;
    Finish();
  }

  void Step() {
    if (closed_) return;
    switch (tls_->Handshake()) {
      case TlsSession::Progress::kDone:
        return Finish();
      case TlsSession::Progress::kFailed:
        return Refuse();
      case TlsSession::Progress::kWantsRead:
        return Await(Descriptor::wait_read, &Handshake::Step);
      case TlsSession::Progress::kWantsWrite:
        return Await(Descriptor::wait_write, &Handshake::Step);
    }
  }

  void Await(Descriptor::wait_type what, void (Handshake::*then)()) {
    socket_.async_wait(what, [self = shared_from_this(), then](boost::system::error_code error) {
      if (!error) (self.get()->*then)();
    });
  }

  void Finish() {
    Connection connection(socket_.release(), std::move(tls_));
    Close();
    thread_.done_(std::move(connection));
  }

  void Refuse() {
    // A probe that only checks whether the port is open sends nothing, and is not counted.
    if (!tls_->first_bytes().empty()) {
      const bool plain = !tls_->speaks_tls();
      thread_.Refused(socket_.native_handle(), plain ? "the client speaks plain text to a TLS port" : tls_->error());
      if (plain) {
        const std::string answer =
            PlainAnswer(tls_->first_bytes(), std::string_view(thread_.options_.endpoint) == "peer");
        send(socket_.native_handle(), answer.data(), answer.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
      }
    }
    refused_ = true;
    shutdown(socket_.native_handle(), SHUT_WR);
    timer_.expires_after(kRefusalLinger);
    timer_.async_wait([self = shared_from_this()](boost::system::error_code error) {
      if (!error) self->Close();
    });
    Drain();
  }

  void Drain() {
    if (closed_) return;
    std::array<char, 4096> dropped;
    const ssize_t size = recv(socket_.native_handle(), dropped.data(), dropped.size(), MSG_DONTWAIT);
    if (size == 0 || (size < 0 && errno != EAGAIN && errno != EINTR)) return Close();
    Await(Descriptor::wait_read, &Handshake::Drain);
  }

  Thread& thread_;
  std::unique_ptr<TlsSession> tls_;
  Descriptor socket_;
  asio::steady_timer timer_;
  Handshakes::iterator place_;
  bool refused_ = false;
  bool closed_ = false;
};

void TlsHandshakes::Thread::Stop() {
  loop_.Post([self = shared_from_this()] {
    self->stopping_ = true;
    self->look_.cancel();
    while (!self->handshakes_.empty()) self->handshakes_.front()->Close();
  });
  loop_.Join();
}

void TlsHandshakes::Thread::Add(Connection connection, bool allows_plain_text) {
  if (handshakes_.size() >= options_.handshakes_max) handshakes_.front()->GiveUp("too many handshakes at once");
  const auto handshake = std::make_shared<Handshake>(this, std::move(connection));
  handshakes_.push_back(handshake);
  handshake->Start(std::prev(handshakes_.end()), allows_plain_text);
}

void TlsHandshakes::Thread::Refused(int fd, absl::string_view why) {
  failed_->fetch_add(1, std::memory_order_relaxed);
  log_.Write(fd, ToStd(why));
}

TlsHandshakes::TlsHandshakes(const Options& options, const std::shared_ptr<TlsSource>& source,
                             const std::function<void(Connection)>& done) {
  for (int i = 0; i < std::max(1, options.threads); ++i) {
    threads_.push_back(std::make_shared<Thread>(options, source, done, failed_));
    threads_.back()->Start();
  }
}

TlsHandshakes::~TlsHandshakes() { Stop(); }

void TlsHandshakes::Begin(int fd, bool allows_plain_text) {
  threads_[next_.fetch_add(1, std::memory_order_relaxed) % threads_.size()]->Begin(fd, allows_plain_text);
}

void TlsHandshakes::Stop() {
  for (const auto& thread : threads_) thread->Stop();
}

}  // namespace keel::server
