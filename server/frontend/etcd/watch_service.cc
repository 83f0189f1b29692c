#include <atomic>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/errors.h"
#include "server/frontend/etcd/etcd_errors.h"
#include "server/frontend/etcd/rpc_call.h"
#include "server/frontend/etcd/stream_handler.h"
#include "storage/state/namespace_errors.h"

namespace keel::server {
namespace {

using etcdserverpb::WatchRequest;

// Messages of one stream before another one has its turn.
constexpr int kMessagesPerTurn = 512;

// A refusal for want of rights or over a limit, as Go prints a gRPC error: clients parse that.
std::string CancelReason(const absl::Status& status) {
  const char* const code = absl::IsPermissionDenied(status)    ? "PermissionDenied"
                           : absl::IsUnauthenticated(status)   ? "Unauthenticated"
                           : absl::IsResourceExhausted(status) ? "ResourceExhausted"
                                                               : "InvalidArgument";
  return absl::StrCat("rpc error: code = ", code, " desc = ", InEtcdWords(status).message());
}

// One client's watch stream. Takes messages from the hub as long as the connection has room; in between the hub's call
// arms it again. Half-close does not end it: watchers run until the client cancels the call (docs/protocol.md).
class WatchHandler final : public BidiHandler<WatchRequest> {
 public:
  using BidiHandler::BidiHandler;

  void Start() {
    // Called under the hub's locks, so it may neither take from the hub nor let go of what might be the last reference.
    const auto ready = [senders = &frontend_.senders, weak = Weak()] {
      senders->Run([weak] {
        if (auto self = weak.lock()) self->Deliver();
      });
    };
    stream_ = frontend_.store.OpenWatch(caller(), {.ready = ready, .reason = CancelReason});
    stream_->SetDirectSender([weak = Weak()] {
      if (auto self = weak.lock()) self->DeliverOne();
    });
    Read();
    Deliver();
  }

 private:
  void OnMalformed(absl::Status status) override {
    frontend_.metrics.StreamRefused("watch");
    End(std::move(status));
  }

  void OnRequest(const Caller& caller, WatchRequest request) override {
    const auto kept = std::make_shared<const WatchRequest>(std::move(request));
    frontend_.Execute(caller, *kept, stream_.get(), [this, self = shared_from_this(), kept](absl::Status status) {
      // No quorum has confirmed the refusal: the client opens its stream elsewhere.
      const bool is_overloaded = absl::IsResourceExhausted(status) && !storage::IsOverLimit(status);
      if (absl::IsUnavailable(status) || is_overloaded) return End(std::move(status));
      const bool malformed = kept->create_request().start_revision() < 0;
      if (!status.ok()) stream_->Refuse(malformed ? EtcdTextOf(errors::kCompacted.text) : CancelReason(status));
      read_paused_.store(true, std::memory_order_release);
      ReadOn();
    });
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
    frontend_.senders.Run([weak = Weak()] {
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
    if (!turn_goes_on_) turn_begin_ = frontend_.store.clock().Now();
    return stream_->NextWire([message](size_t bytes) {
      message->first.resize(bytes);
      return reinterpret_cast<uint8_t*>(message->first.data());
    });
  }

  // Everything that was there has been sent.
  void CountTurn() {
    const WatchTurn turn = std::exchange(turn_, {});
    frontend_.metrics.WatchSent(turn, frontend_.store.clock().Now() - turn_begin_);
  }

  std::weak_ptr<WatchHandler> Weak() { return std::static_pointer_cast<WatchHandler>(shared_from_this()); }
  absl::Status CancelStatus() const override { return absl::CancelledError("etcdserver: watch canceled"); }

  std::atomic<bool> read_paused_{false};  // No read is on its way, and one is wanted.
  std::unique_ptr<CheckedWatch> stream_;  // Null: not admitted, and then nothing is read.

  // Whoever delivers.
  WatchTurn turn_;
  bool turn_goes_on_ = false;
  absl::Time turn_begin_;

  absl::Mutex mu_;
  bool delivering_ ABSL_GUARDED_BY(mu_) = false;  // Somebody takes from the hub, or there is no room.
  bool look_again_ ABSL_GUARDED_BY(mu_) = false;  // The hub called meanwhile.
};

}  // namespace

RpcMethod ServeWatch(EtcdFrontend* frontend, const EtcdMethod* method) {
  return ServeBidi<WatchHandler>(frontend, method);
}

}  // namespace keel::server
