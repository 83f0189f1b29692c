#include "server/frontend/etcd/watch_service.h"

#include <atomic>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "server/frontend/etcd/rpc_call.h"
#include "server/frontend/etcd/stream_handler.h"
#include "server/store/watch/watch_hub.h"
#include "storage/state/namespace_errors.h"

namespace keel::server {
namespace {

using etcdserverpb::WatchRequest;

// Messages of one stream before another one has its turn.
constexpr int kMessagesPerTurn = 512;

// A refusal for want of rights or over a limit, as Go prints a gRPC error: clients parse that. Empty: `status` is none.
std::string CancelReason(const absl::Status& status) {
  const char* const code = absl::IsPermissionDenied(status)    ? "PermissionDenied"
                           : absl::IsUnauthenticated(status)   ? "Unauthenticated"
                           : absl::IsResourceExhausted(status) ? "ResourceExhausted"
                                                               : "InvalidArgument";
  return status.ok() ? "" : absl::StrCat("rpc error: code = ", code, " desc = ", status.message());
}

// One client's watch stream. Takes messages from the hub as long as the connection has room; in between the hub's call
// arms it again. Half-close does not end it: watchers run until the client cancels the call (docs/protocol.md).
class WatchHandler final : public BidiHandler<WatchRequest> {
 public:
  WatchHandler(const ApiBase& base, std::shared_ptr<ServerCall> call, RpcName name, WorkerPool* senders)
      : BidiHandler(base, std::move(call), name), senders_(senders) {}

  void Start() {
    // Called under the hub's locks, so it may neither take from the hub nor let go of what might be the last reference.
    stream_ = base_.member->watch->OpenStream([senders = senders_, weak = Weak()] {
      senders->Run([weak] {
        if (auto self = weak.lock()) self->Deliver();
      });
    });
    stream_->SetDirectSender([weak = Weak()] {
      if (auto self = weak.lock()) self->DeliverOne();
    });
    GuardAs(nullptr);
    Read();
    Deliver();
  }

 private:
  // The hub asks no more once `stream_` is gone, which is before the headers are.
  void GuardAs(const std::shared_ptr<const auth::Identity>& identity) {
    is_identified_ = identity != nullptr;
    stream_->SetGuard([&base = base_, &sent = headers(), identity](std::string_view key, std::string_view range_end) {
      return CancelReason(AuthorizeRunning(base, sent, identity.get(), NeedsToRead(key, range_end)));
    });
  }

  void OnMalformed(absl::Status status) override {
    if (base_.member->metrics != nullptr) base_.member->metrics->StreamRefused("watch");
    End(std::move(status));
  }

  void OnRefused(const WatchRequest& request, absl::Status refusal) override {
    // No quorum has confirmed the refusal: the client opens its stream elsewhere.
    const bool is_overloaded = absl::IsResourceExhausted(refusal) && !storage::IsOverLimit(refusal);
    if (absl::IsUnavailable(refusal) || is_overloaded) return End(std::move(refusal));
    const bool malformed = request.create_request().start_revision() < 0;
    stream_->Refuse(malformed ? "etcdserver: mvcc: required revision has been compacted" : CancelReason(refusal));
    read_paused_.store(true, std::memory_order_release);
    ReadOn();
  }

  void OnRequest(const WatchRequest& request, const std::shared_ptr<const auth::Identity>& identity) override {
    if (identity != nullptr && !is_identified_) GuardAs(identity);
    switch (request.request_union_case()) {
      case WatchRequest::kCreateRequest:
        Create(request.create_request(), identity.get());
        break;
      case WatchRequest::kCancelRequest:
        stream_->Cancel(request.cancel_request().watch_id());
        break;
      case WatchRequest::kProgressRequest:
        stream_->RequestProgress();
        break;
      case WatchRequest::REQUEST_UNION_NOT_SET:
        break;
    }
    read_paused_.store(true, std::memory_order_release);
    ReadOn();
  }

  void Create(const etcdserverpb::WatchCreateRequest& request, const auth::Identity* identity) {
    const auto ticket = base_.shares->watchers().Take(base_.shares->HolderOf(identity, headers().origin.get()),
                                                      UnitsFor(request.key().size() + request.range_end().size()));
    ticket.ok() ? stream_->Create(request, *ticket) : stream_->Refuse(CancelReason(ticket.status()));
  }

  // Reads the next request, unless the client reads too little of what it asked for before; then whoever delivers calls
  // this again.
  void ReadOn() {
    if (!read_paused_.load(std::memory_order_acquire) || stream_->congested()) return;
    if (read_paused_.exchange(false, std::memory_order_acq_rel)) Read();
  }

  // Sends what there is, unless somebody is at it already.
  void Deliver() {
    if (BeginDelivering()) SendAll();
  }

  // The same on the thread that applies entries, which sends only the first message.
  void DeliverOne() {
    if (!BeginDelivering() || !SendNext()) return;
    if (turn_goes_on_ || !stream_->AwaitNext() || !EndDelivering()) SendLater();
  }

  // False: another thread delivers, and will look again.
  bool BeginDelivering() {
    absl::MutexLock lock(&mu_);
    if (!std::exchange(delivering_, true)) return true;
    look_again_ = true;
    return false;
  }
  // False: the hub has called meanwhile, and the caller still delivers.
  bool EndDelivering() {
    absl::MutexLock lock(&mu_);
    delivering_ = std::exchange(look_again_, false);
    return !delivering_;
  }

  // Messages are made on a sender: the thread that calls has requests to read.
  void OnRoom() override { SendLater(); }

  // REQUIRES: the caller delivers.
  void SendAll() {
    for (int sent = 0; sent < kMessagesPerTurn; ++sent) {
      if (!SendNext()) return;
    }
    SendLater();
  }
  void SendLater() {
    senders_->Run([weak = Weak()] {
      if (auto self = weak.lock()) self->SendAll();
    });
  }

  // False: there is nothing left, and nobody delivers any more; or no room, and OnRoom() goes on.
  bool SendNext() {
    Payload message;
    const WatchStream::Taken taken = Take(&message);
    ReadOn();
    if (!taken.any) return !EndDelivering();
    turn_.events += taken.events;
    turn_.answers |= taken.answer;
    turn_goes_on_ = taken.more_follows;
    if (!turn_goes_on_) CountTurn();
    // Thousands of watchers of one stream have a message each: they leave in packets, not one by one.
    return Send(std::move(message), taken.more_follows);
  }

  WatchStream::Taken Take(Payload* message) {
    etcdserverpb::ResponseHeader header;
    base_.member->FillHeader(0, &header);
    if (!turn_goes_on_) turn_begin_ = base_.member->clock->Now();
    return stream_->NextWire(header, [message](size_t bytes) {
      message->first.resize(bytes);
      return reinterpret_cast<uint8_t*>(message->first.data());
    });
  }

  // Everything that was there has been sent.
  void CountTurn() {
    const WatchTurn turn = std::exchange(turn_, {});
    if (base_.member->metrics == nullptr) return;
    base_.member->metrics->WatchSent(turn, base_.member->clock->Now() - turn_begin_);
  }

  std::weak_ptr<WatchHandler> Weak() { return std::static_pointer_cast<WatchHandler>(shared_from_this()); }
  absl::Status CancelStatus() const override { return absl::CancelledError("etcdserver: watch canceled"); }

  WorkerPool* const senders_;
  std::atomic<bool> read_paused_{false};  // No read is on its way, and one is wanted.
  std::unique_ptr<WatchStream> stream_;   // Null: not admitted, and then nothing is read.
  bool is_identified_ = false;

  // Whoever delivers.
  WatchTurn turn_;
  bool turn_goes_on_ = false;
  absl::Time turn_begin_;

  absl::Mutex mu_;
  bool delivering_ ABSL_GUARDED_BY(mu_) = false;  // Somebody takes from the hub, or there is no room.
  bool look_again_ ABSL_GUARDED_BY(mu_) = false;  // The hub called meanwhile.
};

}  // namespace

void WatchService::AddTo(RpcMethods* methods) const {
  AddBidiStream<WatchRequest, WatchHandler>(methods, base_, {"etcdserverpb.Watch", "Watch"}, senders_);
}

}  // namespace keel::server
