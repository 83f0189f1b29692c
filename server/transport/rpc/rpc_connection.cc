#include "server/transport/rpc/rpc_connection.h"

#include <algorithm>
#include <boost/asio/post.hpp>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <utility>

#include "base/batch_scope.h"
#include "base/clock.h"
#include "server/transport/rpc/connection_call.h"
#include "server/transport/rpc/http_exchange.h"

namespace keel::server {
namespace {

namespace asio = boost::asio;

// Up to so many unanswered calls, the thread that has an answer sends it.
constexpr int kFewCalls = 2;
// Up to so many, a thread that has a batch of answers sends them at the end of its BatchScope. Beyond that the I/O
// thread sends them, while the next batch is applied.
constexpr int kBatchedCallsMax = 32;
// Reads of one connection before the others have their turn.
constexpr int kReadsPerTurn = 8;
constexpr size_t kOutputKeptBytes = 256u << 10;
constexpr size_t kWishesKept = 256;
// For the client to hear the last word.
constexpr auto kLinger = std::chrono::milliseconds(300);
// For it to take some of what is there for it; and so many times that for all.
constexpr auto kDrainingMoment = std::chrono::seconds(1);
constexpr int kDrainingMoments = 5;
// A deadline farther away is none: clocks would overflow.
constexpr absl::Duration kTimeoutMax = absl::Hours(24 * 365);

ConnectionCall::Kind KindOf(const RpcMethod& method) {
  if (!method.lasts) return ConnectionCall::Kind::kShort;
  return method.answers_in_batches ? ConnectionCall::Kind::kBatched : ConnectionCall::Kind::kLasting;
}

}  // namespace

RpcConnection::RpcConnection(std::shared_ptr<RpcIo> io, Connection connection)
    : io_(std::move(io)),
      timer_(io_->loop.context()),
      client_timer_(io_->loop.context()),
      stream_(io_->loop.context(), std::move(connection)),
      session_(io_->options.session, &io_->methods, io_->part_bytes.get()) {}

RpcConnection::~RpcConnection() = default;

void RpcConnection::Start(std::string_view read) {
  // Who has begun like a client, and then says nothing at all, is found out sooner than one that has spoken.
  AwaitSilence(std::min(io_->options.keepalive_interval, io_->options.keepalive_timeout));
  Turn(read);
  // What came with the first bytes may have left the socket already, and wait where TLS was taken off it.
  stream_.is_tls() ? OnReadable() : AwaitInput();
}

// --- Any thread

void RpcConnection::Want(Wish wish, Urgency urgency) {
  {
    absl::MutexLock lock(&wishes_mu_);
    wishes_.push_back(std::move(wish));
  }
  if (urgency == Urgency::kWithNext) return;
  if (io_->loop.is_this_thread()) {
    if (!in_turn_) PostTurn();
    return;
  }
  const int calls = io_->calls.load(std::memory_order_relaxed);
  if (urgency == Urgency::kByIoThread || calls > kBatchedCallsMax) return PostTurn();
  if (BatchScope::HasRoom()) return SendAfterBatch();
  calls > kFewCalls ? PostTurn() : SendNow();
}

void RpcConnection::SendAfterBatch() {
  if (turn_posted_.exchange(true)) return;
  BatchScope::Defer([self = shared_from_this()] {
    self->turn_posted_.store(false);
    self->SendNow();
  });
}

void RpcConnection::SendNow() {
  if (!mu_.TryLock()) return PostTurn();
  if (!closed_) {
    GrantWishes();
    Flush();
  }
  const bool more =
      session_.has_events() || broken_ || session_.refuses_calls() || (session_.awaits_client() && !awaits_client_);
  mu_.Unlock();
  if (more) PostTurn();
}

void RpcConnection::Deliver(std::shared_ptr<ConnectionCall> call) {
  if (io_->loop.is_this_thread() && in_turn_) {
    deliverable_.push_back(std::move(call));
    return;
  }
  io_->loop.Post([self = shared_from_this(), call = std::move(call)] {
    self->deliverable_.push_back(call);
    self->Turn();
  });
}

void RpcConnection::Forget(int32_t call) {
  io_->loop.Post([self = shared_from_this(), call] { self->EndCall(call); });
}

void RpcConnection::PostTurn() {
  if (turn_posted_.exchange(true)) return;
  io_->loop.Post([self = shared_from_this()] {
    self->turn_posted_.store(false);
    self->Turn();
  });
}

void RpcConnection::GrantWishes() {
  {
    absl::MutexLock lock(&wishes_mu_);
    granted_.swap(wishes_);
  }
  for (Wish& wish : granted_) {
    switch (wish.kind) {
      case Wish::Kind::kSend:
        session_.Send(wish.call, *std::move(wish.message), std::move(wish.room));
        break;
      case Wish::Kind::kFinish:
        session_.Finish(wish.call, wish.status, std::move(wish.message));
        break;
      case Wish::Kind::kPart:
        session_.AddPart(wish.call, wish.message.has_value() ? absl::StatusOr<Payload>(*std::move(wish.message))
                                                             : std::move(wish.status));
        break;
      case Wish::Kind::kAbort:
        session_.Abort(wish.call);
        break;
      case Wish::Kind::kTaken:
        session_.Taken(wish.call);
        break;
    }
  }
  granted_.clear();
  if (granted_.capacity() > kWishesKept) granted_.shrink_to_fit();
}

void RpcConnection::Flush() {
  while (!broken_ && !awaits_room_) {
    if (output_.empty()) {
      if (!session_.TakeOutput(&output_).ok()) broken_ = true;
      if (output_.empty()) return;
    }
    const ssize_t size = stream_.Write(output_.data() + output_sent_, output_.size() - output_sent_);
    if (size < 0) {
      if (errno == EINTR) continue;
      if (errno != EAGAIN && errno != EWOULDBLOCK) {
        broken_ = true;
        return;
      }
      awaits_room_ = true;
      io_->loop.Post([self = shared_from_this()] { self->AwaitRoom(); });
      return;
    }
    output_sent_ += static_cast<size_t>(size);
    sent_ += static_cast<uint64_t>(size);
    if (output_sent_ < output_.size()) continue;
    output_.clear();
    if (output_.capacity() > kOutputKeptBytes) output_.shrink_to_fit();
    output_sent_ = 0;
  }
}

// --- The I/O thread

void RpcConnection::AwaitInput() {
  if (ended_) return;
  stream_.AwaitInput([self = shared_from_this()](boost::system::error_code error) {
    if (!error) self->OnReadable();
  });
}

void RpcConnection::OnReadable() {
  for (int reads = 0; reads < kReadsPerTurn && !ended_; ++reads) {
    const ssize_t size = stream_.Read(io_->buffer.data(), io_->buffer.size());
    if (size < 0 && errno == EINTR) continue;
    if (size < 0 && (errno == EAGAIN || errno == EWOULDBLOCK)) return AwaitInput();
    if (size <= 0) return End();
    heard_ = true;
    if (!lingering_) Turn({io_->buffer.data(), static_cast<size_t>(size)});
    if (std::exchange(io_->holds_password, false)) explicit_bzero(io_->buffer.data(), static_cast<size_t>(size));
    if (static_cast<size_t>(size) < io_->buffer.size()) return AwaitInput();
  }
  // There is more, perhaps not in the socket any more; others have their turn first.
  if (!ended_) asio::post(io_->loop.context(), [self = shared_from_this()] { self->OnReadable(); });
}

void RpcConnection::AwaitRoom() {
  if (ended_) return;
  stream_.AwaitRoom([self = shared_from_this()](boost::system::error_code error) {
    if (error) return;
    {
      absl::MutexLock lock(&self->mu_);
      self->awaits_room_ = false;
    }
    self->Turn();
  });
}

void RpcConnection::AwaitSilence(absl::Duration after) {
  timer_.expires_after(absl::ToChronoNanoseconds(after));
  timer_.async_wait([self = shared_from_this()](boost::system::error_code error) {
    // The timer may have been set anew when this was on its way already.
    if (!error && !self->ended_ && !self->draining_ && !self->lingering_) self->OnSilence();
  });
}

void RpcConnection::OnSilence() {
  if (std::exchange(heard_, false)) {
    asked_ = false;
  } else if (asked_) {
    return End();
  } else {
    asked_ = true;
    {
      absl::MutexLock lock(&mu_);
      session_.Ping();
    }
    Turn();
    if (ended_ || lingering_) return;
  }
  AwaitSilence(asked_ ? io_->options.keepalive_timeout : io_->options.keepalive_interval);
}

void RpcConnection::AwaitClient() {
  client_timer_.expires_after(absl::ToChronoNanoseconds(io_->options.unread_timeout / RpcSession::kLooksMax));
  client_timer_.async_wait([self = shared_from_this()](boost::system::error_code error) {
    if (!error && !self->ended_ && !self->lingering_) self->DropLate();
  });
}

void RpcConnection::DropLate() {
  std::vector<int32_t> dropped;
  bool waits = false;
  {
    absl::MutexLock lock(&mu_);
    dropped = session_.DropLate(Clock::Real().Now());
    waits = awaits_client_ = session_.awaits_client();
  }
  if (waits) AwaitClient();
  if (dropped.empty()) return;
  for (const int32_t call : dropped) EndCall(call);  // Whether or not the client can be told.
  Turn();
}

void RpcConnection::Turn(std::string_view bytes) {
  if (ended_ || lingering_) return;
  in_turn_ = true;
  if (!bytes.empty()) {
    absl::MutexLock lock(&mu_);
    if (!session_.Receive(bytes, Clock::Real().Now()).ok()) leaving_ = true;
    session_.TakeEvents(&events_);
  }
  bool over = false;
  bool broken = false;
  bool waits = false;
  do {
    std::vector<RpcSession::Event> events = std::exchange(events_, {});
    for (RpcSession::Event& event : events) Handle(std::move(event));
    events.clear();
    events_ = std::move(events);  // For its memory.
    for (const auto& call : std::exchange(deliverable_, {})) call->DeliverMessages();
    absl::MutexLock lock(&mu_);
    GrantWishes();
    Flush();
    session_.TakeEvents(&events_);
    broken = broken_;
    over = leaving_ || session_.sends_away() ||
           (output_.empty() && (session_.is_over() || (draining_ && !session_.has_unsent())));
    waits = waits || (session_.awaits_client() && !std::exchange(awaits_client_, true));
  } while (!events_.empty() || !deliverable_.empty());
  in_turn_ = false;
  if (broken) return End();
  if (over) return LingerThenEnd();
  if (waits) AwaitClient();
}

void RpcConnection::Handle(RpcSession::Event&& event) {
  if (event.kind == RpcSession::Event::Kind::kCall) return BeginCall(std::move(event));
  if (event.kind == RpcSession::Event::Kind::kHttp) return BeginHttp(std::move(event));
  if (event.kind == RpcSession::Event::Kind::kPartWanted) return ProducePart(event);
  const auto found = calls_.find(event.call);
  if (found == calls_.end()) return;
  const std::shared_ptr<ConnectionCall> call = found->second;
  switch (event.kind) {
    case RpcSession::Event::Kind::kCall:
    case RpcSession::Event::Kind::kHttp:
    case RpcSession::Event::Kind::kPartWanted:
      break;
    case RpcSession::Event::Kind::kMessage:
      call->AddMessage(std::move(event.message));
      deliverable_.push_back(call);  // With others that have come at the same time.
      break;
    case RpcSession::Event::Kind::kHalfClose:
      call->SetHalfClosed();
      deliverable_.push_back(call);
      break;
    case RpcSession::Event::Kind::kRoom:
      if (call->handler() != nullptr) call->handler()->OnRoom();
      break;
    case RpcSession::Event::Kind::kClosed:
      call->DeliverMessages();
      EndCall(event.call);
      break;
  }
}

void RpcConnection::BeginCall(RpcSession::Event&& event) {
  const RpcMethod& method = *event.method;
  const std::optional<absl::Duration> timeout = event.headers.timeout;
  event.headers.origin = stream_.origin();
  io_->holds_password |= method.carries_password;
  auto call =
      std::make_shared<ConnectionCall>(shared_from_this(), event.call, std::move(event.headers), KindOf(method));
  if (method.lasts) {
    calls_.emplace(event.call, call);
    if (timeout.has_value() && *timeout < kTimeoutMax) LimitTime(call, *timeout);
  }
  method.serve(std::move(call), std::move(event.message));
}

void RpcConnection::BeginHttp(RpcSession::Event&& event) {
  auto call =
      std::make_shared<ConnectionCall>(shared_from_this(), event.call, RpcHeaders(), ConnectionCall::Kind::kHttp);
  calls_.emplace(event.call, call);
  auto exchange = std::make_shared<HttpExchange>(call);
  call->Listen(exchange);
  event.http->is_tls = stream_.is_tls();
  event.http->origin = stream_.origin();
  exchange->Start(std::move(*event.http), io_->options.serve_http);
}

void RpcConnection::ProducePart(const RpcSession::Event& event) {
  event.tail->Next([self = shared_from_this(), call = event.call](absl::StatusOr<Payload> part) {
    Wish wish{.kind = Wish::Kind::kPart, .call = call, .status = part.status()};
    if (part.ok()) wish.message = *std::move(part);
    self->Want(std::move(wish), Urgency::kAtOnce);
  });
}

void RpcConnection::Respond(int32_t call, const HttpResponse& response) {
  absl::MutexLock lock(&mu_);
  if (!closed_) session_.Respond(call, response);
}

void RpcConnection::LimitTime(const std::shared_ptr<ConnectionCall>& call, absl::Duration timeout) {
  asio::steady_timer& timer = call->StartTimer(io_->loop.context());
  timer.expires_after(absl::ToChronoNanoseconds(timeout));
  timer.async_wait([self = shared_from_this(), weak = std::weak_ptr(call)](boost::system::error_code error) {
    const auto late = weak.lock();
    if (error || late == nullptr) return;
    late->Finish(absl::DeadlineExceededError("context deadline exceeded"), std::nullopt);
    self->EndCall(late->id());
  });
}

void RpcConnection::EndCall(int32_t id) {
  const auto found = calls_.find(id);
  if (found == calls_.end()) return;
  const std::shared_ptr<ConnectionCall> call = std::move(found->second);
  calls_.erase(found);
  call->Close();
}

void RpcConnection::EndAllCalls() {
  auto calls = std::exchange(calls_, {});
  for (const auto& [id, call] : calls) call->Close();
}

void RpcConnection::Leave() {
  if (ended_ || leaving_ || draining_ || lingering_) return;
  draining_ = true;
  uint64_t sent = 0;
  {
    absl::MutexLock lock(&mu_);
    GrantWishes();
    session_.SayGoodbye();
    sent = sent_;
  }
  LimitDraining(sent, kDrainingMoments);
  Turn();
}

void RpcConnection::LimitDraining(uint64_t sent_before, int moments) {
  timer_.expires_after(kDrainingMoment);
  timer_.async_wait([self = shared_from_this(), sent_before, moments](boost::system::error_code error) {
    if (error || self->ended_ || self->lingering_) return;
    uint64_t sent = 0;
    {
      absl::MutexLock lock(&self->mu_);
      sent = self->sent_;
    }
    if (sent == sent_before || moments == 0) return self->End();
    self->LimitDraining(sent, moments - 1);
  });
}

void RpcConnection::LingerThenEnd() {
  lingering_ = true;
  {
    absl::MutexLock lock(&mu_);
    closed_ = true;
  }
  EndAllCalls();
  stream_.EndWrites();
  timer_.expires_after(kLinger);
  timer_.async_wait([self = shared_from_this()](boost::system::error_code error) {
    if (!error) self->End();
  });
}

void RpcConnection::End() {
  if (std::exchange(ended_, true)) return;
  const auto self = shared_from_this();
  EndAllCalls();
  {
    absl::MutexLock lock(&mu_);
    closed_ = true;
    stream_.Close();
  }
  timer_.cancel();
  client_timer_.cancel();
  {
    absl::MutexLock lock(&wishes_mu_);
    wishes_.clear();
  }
  io_->connections.erase(this);
}

}  // namespace keel::server
