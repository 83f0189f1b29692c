#include "server/frontend/etcd/gateway/gateway.h"

#include <atomic>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/clock.h"
#include "base/errors.h"
#include "server/frontend/etcd/gateway/call_headers.h"
#include "server/frontend/etcd/gateway/errors.h"
#include "server/frontend/etcd/gateway/gateway_call.h"
#include "server/frontend/etcd/gateway/routes.h"
#include "server/frontend/etcd/gateway/stream_call.h"
#include "server/frontend/etcd/gateway/unary_call.h"

namespace keel::server {
namespace {

using Done = absl::AnyInvocable<void(HttpResponse)>;

class GatewayImpl final : public Gateway {
 public:
  explicit GatewayImpl(const Options& options)
      : parts_(options.methods, options.message_bytes_max, options.json_threads) {}

  ~GatewayImpl() override { Stop(); }

  void Handle(HttpRequest request, Done done) override {
    if (stopped_.load(std::memory_order_acquire)) return done(ErrorResponse(errors::kStopped()));
    const Route* route = routes_.Find(request.path);
    if (route == nullptr) return done(ErrorResponse(absl::NotFoundError("Not Found")));
    if (request.method != "POST") return done(ErrorResponse(absl::UnimplementedError("Method Not Allowed")));
    absl::StatusOr<CallHeaders> headers = ReadCallHeaders(request, Clock::Real().Now());
    if (!headers.ok()) return done(ErrorResponse(headers.status()));
    if (route->streams()) {
      auto call = std::make_shared<StreamCall>(&parts_, route, *std::move(headers), std::move(request.body),
                                               std::move(request.input), std::move(done));
      CancelWith(request.caller.get(), call);
      parts_.workers.Run([call] { call->Start(); });
    } else {
      auto call = std::make_shared<UnaryCall>(&parts_, route, *std::move(headers), std::move(done));
      CancelWith(request.caller.get(), call);
      parts_.workers.Run([call, body = std::move(request.body)] { call->Start(body); });
    }
  }

  void Stop() override {
    if (stopped_.exchange(true)) return;
    parts_.open.Stop();
    parts_.workers.Stop();
  }

 private:
  static void CancelWith(HttpCaller* caller, std::weak_ptr<GatewayCall> weak) {
    if (caller == nullptr) return;
    caller->OnGone([weak = std::move(weak)] {
      if (auto call = weak.lock()) call->Cancel();
    });
  }

  const Routes routes_;
  GatewayParts parts_;
  std::atomic<bool> stopped_{false};
};

}  // namespace

std::unique_ptr<Gateway> Gateway::Create(const Options& options) { return std::make_unique<GatewayImpl>(options); }

}  // namespace keel::server
