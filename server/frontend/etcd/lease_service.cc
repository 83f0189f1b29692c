#include <deque>
#include <memory>
#include <utility>

#include "server/frontend/etcd/rpc_call.h"
#include "server/frontend/etcd/stream_handler.h"

namespace keel::server {
namespace {

using etcdserverpb::LeaseKeepAliveRequest;
using etcdserverpb::LeaseKeepAliveResponse;

// Renewals under way on one stream; with that many the next request is not read yet.
constexpr size_t kRenewalsMax = 128;

// Renews while it reads on, so that a client with many leases does not wait a round trip for each, and answers in the
// order of the requests. An error ends the stream, after the answers to earlier requests.
class KeepAliveHandler final : public BidiHandler<LeaseKeepAliveRequest> {
 public:
  using BidiHandler::BidiHandler;

  void Start() { Read(); }

 private:
  struct Renewal {
    LeaseKeepAliveRequest request;
    LeaseKeepAliveResponse response;
    absl::Status status;
    bool done = false;
  };

  void OnRequest(const Caller& caller, LeaseKeepAliveRequest request) override {
    auto renewal = std::make_shared<Renewal>();
    renewal->request = std::move(request);
    bool read_on;
    {
      absl::MutexLock lock(&mu_);
      renewals_.push_back(renewal);
      read_on = renewals_.size() < kRenewalsMax;
      read_paused_ = !read_on;
    }
    auto renewed = [this, self = shared_from_this(), renewal](absl::Status status) {
      {
        absl::MutexLock lock(&mu_);
        renewal->status = std::move(status);
        renewal->done = true;
      }
      Advance();
    };
    frontend_.Execute(caller, renewal->request, &renewal->response, std::move(renewed));
    if (read_on) Read();
  }

  void OnHalfClose() override {
    {
      absl::MutexLock lock(&mu_);
      half_closed_ = true;
    }
    Advance();
  }

  void OnRoom() override {
    {
      absl::MutexLock lock(&mu_);
      sending_ = false;
    }
    Advance();
  }

  // Sends the answers that are there and whose turn has come, unless somebody is at it.
  void Advance() {
    {
      absl::MutexLock lock(&mu_);
      if (std::exchange(sending_, true)) return;
    }
    while (SendNext()) {
    }
  }

  // False: that is all for now. REQUIRES: sending_ was set by the caller.
  bool SendNext() {
    std::shared_ptr<Renewal> next;
    bool resume_reading = false;
    bool more_follows = false;
    {
      absl::MutexLock lock(&mu_);
      if (renewals_.empty() ? !half_closed_ : !renewals_.front()->done) {
        sending_ = false;
        return false;
      }
      if (!renewals_.empty()) {
        next = std::move(renewals_.front());
        renewals_.pop_front();
        // Renewals are answered many at a time, and the last one together with the end of the stream.
        more_follows = renewals_.empty() ? half_closed_ : renewals_.front()->done && renewals_.front()->status.ok();
        resume_reading = std::exchange(read_paused_, false);
      }
    }
    if (next == nullptr || !next->status.ok()) {
      End(next == nullptr ? absl::OkStatus() : std::move(next->status));
      return false;
    }
    const bool room = Send(ToPayload(next->response), more_follows);
    if (resume_reading) Read();
    return room;
  }

  absl::Mutex mu_;
  std::deque<std::shared_ptr<Renewal>> renewals_ ABSL_GUARDED_BY(mu_);  // In the order of their requests.
  bool sending_ ABSL_GUARDED_BY(mu_) = false;                           // Somebody is at it, or there is no room.
  bool read_paused_ ABSL_GUARDED_BY(mu_) = false;
  bool half_closed_ ABSL_GUARDED_BY(mu_) = false;
};

}  // namespace

RpcMethod ServeKeepAlive(EtcdFrontend* frontend, const EtcdMethod* method) {
  RpcMethod served = ServeBidi<KeepAliveHandler>(frontend, method);
  served.answers_in_batches = true;
  return served;
}

}  // namespace keel::server
