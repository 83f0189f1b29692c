#include "server/transport/rpc/client_connection.h"

#include <boost/asio/post.hpp>
#include <cerrno>
#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"

namespace keel::server {
namespace {

constexpr size_t kReadAtOnceBytes = 64u << 10;
constexpr size_t kOutputBytesKept = 1u << 20;

absl::Status Lost(const std::string& what) { return absl::UnavailableError(what); }

ClientSession::Options SessionOptions(const Url& url, const ClientConnection::Options& options) {
  return {.authority = url.is_unix() ? "localhost" : url.Target(),
          .is_tls = url.is_tls(),
          .message_bytes_max = options.message_bytes_max,
          .is_marked = options.is_marked};
}

}  // namespace

ClientConnection::Options ClientConnection::Options::WithTimeoutsOfAtLeast(absl::Duration least) const {
  Options raised = *this;
  for (absl::Duration* timeout :
       {&raised.dial.timeout, &raised.dial.handshake_timeout, &raised.answer_timeout, &raised.ping_timeout}) {
    if (*timeout < least) *timeout = least;
  }
  return raised;
}

ClientConnection::ClientConnection(ClientIo* io, const Url& url, const Options& options)
    : io_(*io), url_(url), options_(options), timer_(io->context()), session_(SessionOptions(url, options)) {}

ClientConnection::~ClientConnection() {
  if (dialling_ != nullptr) dialling_->Cancel();
}

void ClientConnection::Start() {
  boost::asio::post(io_.context(), [self = shared_from_this()] {
    if (self->over_) return;
    const auto dialled = [weak = self->weak_from_this()](absl::StatusOr<Connection> connection) {
      if (const auto waiting = weak.lock()) waiting->OnDialled(std::move(connection));
    };
    self->dialling_ = server::Dial(&self->io_, self->url_, self->options_.dial, dialled);
  });
}

// --- Any thread

std::shared_ptr<ClientCall> ClientConnection::Begin(const std::string& method, std::optional<absl::Duration> timeout,
                                                    CallEvents events) {
  absl::MutexLock lock(&mu_);
  if (closed_ || broken_ || !session_.accepts_calls()) return nullptr;
  const int32_t id = session_.Begin(method, timeout);
  calls_[id].events = std::make_shared<const CallEvents>(std::move(events));
  if (timeout.has_value()) {
    boost::asio::post(io_.context(), [self = shared_from_this(), id, limit = *timeout] { self->LimitTime(id, limit); });
  }
  return std::make_shared<ClientCall>(shared_from_this(), id);
}

bool ClientConnection::is_usable() const {
  absl::MutexLock lock(&mu_);
  return !closed_ && !broken_ && session_.accepts_calls();
}

ClientConnection::Written ClientConnection::Write(int32_t call, Payload message, bool is_last) {
  absl::MutexLock lock(&mu_);
  const auto found = calls_.find(call);
  if (found == calls_.end() || closed_ || broken_) return Written::kFailed;
  session_.Send(call, std::move(message), is_last);
  if (stream_.has_value()) {
    const bool is_sound = Flush();
    if (!is_sound || session_.has_events()) PostTurn();
    if (!is_sound) return Written::kFailed;
    if (HasSentAll(call)) return Written::kDone;
  }
  found->second.is_writing = true;
  ++writing_;
  return Written::kLater;
}

void ClientConnection::Cancel(int32_t call, const absl::Status& status) {
  absl::MutexLock lock(&mu_);
  if (closed_) return;
  session_.Cancel(call, status);
  PostTurn();
}

void ClientConnection::Close() {
  boost::asio::post(io_.context(), [self = shared_from_this()] { self->End(absl::CancelledError("closed")); });
}

void ClientConnection::CloseWhenIdle() {
  absl::MutexLock lock(&mu_);
  leaving_ = true;
  PostTurn();
}

void ClientConnection::PostTurn() {
  mu_.AssertHeld();
  if (std::exchange(turn_posted_, true)) return;
  boost::asio::post(io_.context(), [self = shared_from_this()] { self->Turn(); });
}

bool ClientConnection::HasSentAll(int32_t call) const { return output_.empty() && session_.has_sent_all(call); }

bool ClientConnection::Flush() {
  while (!broken_ && !awaits_room_) {
    if (output_.empty()) {
      if (!session_.TakeOutput(&output_).ok()) broken_ = true;
      if (output_.empty()) break;
    }
    const ssize_t size = stream_->Write(output_.data() + output_sent_, output_.size() - output_sent_);
    if (size < 0) {
      if (errno == EINTR) continue;
      if (errno == EAGAIN || errno == EWOULDBLOCK) {
        awaits_room_ = true;
        boost::asio::post(io_.context(), [self = shared_from_this()] { self->AwaitRoom(); });
      } else {
        broken_ = true;
      }
      break;
    }
    output_sent_ += static_cast<size_t>(size);
    if (output_sent_ < output_.size()) continue;
    output_.clear();
    if (output_.capacity() > kOutputBytesKept) output_.shrink_to_fit();
    output_sent_ = 0;
  }
  return !broken_;
}

void ClientConnection::GatherNews(std::vector<News>* news) {
  std::vector<ClientSession::Event> events;
  session_.TakeEvents(&events);
  // Reports the deferred writes that have completed.
  if (writing_ > 0 && output_.empty()) {
    for (auto& [id, call] : calls_) {
      if (!call.is_writing || !session_.has_sent_all(id)) continue;
      call.is_writing = false;
      --writing_;
      news->push_back({.events = call.events, .event = {}, .written = true});
    }
  }
  for (ClientSession::Event& event : events) {
    const auto found = calls_.find(event.call);
    if (found == calls_.end()) continue;
    const bool has_ended = event.kind == ClientSession::Event::Kind::kEnded;
    news->push_back({.events = found->second.events, .event = std::move(event), .written = std::nullopt});
    if (!has_ended) continue;
    if (found->second.is_writing) {
      --writing_;
      news->back().written = false;
    }
    calls_.erase(found);
  }
}

// --- The I/O thread

void ClientConnection::OnDialled(absl::StatusOr<Connection> connection) {
  if (over_) return;
  dialling_ = nullptr;
  if (!connection.ok()) return End(connection.status());
  {
    absl::MutexLock lock(&mu_);
    stream_.emplace(io_.context(), *std::move(connection));
    if (!stream_->is_open()) broken_ = true;
  }
  timer_.expires_after(absl::ToChronoNanoseconds(options_.answer_timeout));
  timer_.async_wait([self = shared_from_this()](boost::system::error_code error) {
    if (!error && !self->over_ && !self->answered_) self->End(Lost("no answer in time"));
  });
  Turn();
  OnReadable();  // The server may have sent data together with the TLS handshake.
}

void ClientConnection::AwaitInput() {
  if (over_) return;
  stream_->AwaitInput([self = shared_from_this()](boost::system::error_code error) {
    if (!error) self->OnReadable();
  });
}

void ClientConnection::OnReadable() {
  // All connections of the I/O thread share this buffer.
  thread_local std::vector<char> buffer(kReadAtOnceBytes);
  while (!over_) {
    const ssize_t size = stream_->Read(buffer.data(), buffer.size());
    if (size < 0 && errno == EINTR) continue;
    if (size < 0 && (errno == EAGAIN || errno == EWOULDBLOCK)) break;
    if (size < 0) {
      const std::string tls = stream_->error();
      return End(Lost(absl::StrCat("connection lost: ", tls.empty() ? std::strerror(errno) : tls)));
    }
    if (size == 0) return End(Lost("connection closed by the other side"));
    heard_ = true;
    if (!std::exchange(answered_, true)) {
      timer_.cancel();
      WatchSilence();
    }
    Turn({buffer.data(), static_cast<size_t>(size)});
    if (static_cast<size_t>(size) < buffer.size()) break;
  }
  AwaitInput();
}

void ClientConnection::AwaitRoom() {
  if (over_) return;
  stream_->AwaitRoom([self = shared_from_this()](boost::system::error_code error) {
    if (error) return;
    {
      absl::MutexLock lock(&self->mu_);
      self->awaits_room_ = false;
    }
    self->Turn();
  });
}

void ClientConnection::Turn(std::string_view bytes) {
  if (over_) return;
  std::vector<News> news;
  absl::Status status;
  bool is_idle = false;
  {
    absl::MutexLock lock(&mu_);
    turn_posted_ = false;
    if (!bytes.empty()) status = session_.Receive(bytes);
    if (stream_.has_value() && !Flush()) status.Update(Lost("connection lost"));
    if (output_.empty() && session_.is_over()) status.Update(Lost("the other side does not go on with HTTP/2"));
    GatherNews(&news);
    is_idle = leaving_ && calls_.empty();
  }
  for (News& each : news) {
    if (each.written.has_value() && each.events->written) each.events->written(*each.written);
    if (each.event.call == 0) continue;
    if (each.event.kind == ClientSession::Event::Kind::kMessage) {
      each.events->message(std::move(each.event.message));
    } else {
      each.events->ended(each.event.status);
    }
  }
  if (!status.ok()) return End(status);
  if (is_idle) End(absl::CancelledError("closed"));
}

void ClientConnection::LimitTime(int32_t call, absl::Duration timeout) {
  absl::MutexLock lock(&mu_);
  const auto found = calls_.find(call);
  if (found == calls_.end()) return;
  boost::asio::steady_timer& timer = found->second.timer.emplace(io_.context());
  timer.expires_after(absl::ToChronoNanoseconds(timeout));
  timer.async_wait([weak = weak_from_this(), call](boost::system::error_code error) {
    const auto self = weak.lock();
    if (!error && self != nullptr) self->Cancel(call, absl::DeadlineExceededError("context deadline exceeded"));
  });
}

void ClientConnection::WatchSilence() {
  timer_.expires_after(absl::ToChronoNanoseconds(options_.ping_interval));
  timer_.async_wait([self = shared_from_this()](boost::system::error_code error) {
    if (!error && !self->over_) self->OnSilence();
  });
}

void ClientConnection::OnSilence() {
  const auto now = std::chrono::steady_clock::now();
  bool has_calls = false;
  {
    absl::MutexLock lock(&mu_);
    has_calls = !calls_.empty();
  }
  if (std::exchange(heard_, false) || !has_calls) {
    asked_.reset();
  } else if (!asked_.has_value()) {
    asked_ = now;
    {
      absl::MutexLock lock(&mu_);
      session_.Ping();
    }
    Turn();
  } else if (now - *asked_ >= absl::ToChronoNanoseconds(options_.ping_timeout)) {
    return End(Lost("no answer to a ping"));
  }
  if (!over_) WatchSilence();
}

void ClientConnection::End(const absl::Status& status) {
  if (std::exchange(over_, true)) return;
  const auto self = shared_from_this();
  absl::flat_hash_map<int32_t, Call> calls;
  {
    absl::MutexLock lock(&mu_);
    closed_ = true;
    calls.swap(calls_);
    if (stream_.has_value()) stream_->Close();
  }
  if (dialling_ != nullptr) dialling_->Cancel();
  timer_.cancel();
  for (auto& [id, call] : calls) {
    if (call.is_writing && call.events->written) call.events->written(false);
    call.events->ended(status);
  }
}

}  // namespace keel::server
