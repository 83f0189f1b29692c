#include "server/frontend/etcd/health_service.h"

#include <memory>
#include <utility>

#include "proto/health.pb.h"
#include "server/frontend/etcd/rpc_call.h"
#include "server/frontend/etcd/stream_handler.h"

namespace keel::server {
namespace {

using grpc::health::v1::HealthCheckRequest;
using grpc::health::v1::HealthCheckResponse;
using grpc::health::v1::HealthListRequest;
using grpc::health::v1::HealthListResponse;

constexpr RpcName HealthRpc(const char* method) { return {"grpc.health.v1.Health", method}; }

HealthCheckResponse::ServingStatus StatusOf(const Member& member) {
  const bool serves = member.HasCaughtUp() && member.data_health().ok();
  return serves ? HealthCheckResponse::SERVING : HealthCheckResponse::NOT_SERVING;
}

// Says how it is once: while the server serves, nothing changes.
class HealthWatchHandler final : public StreamHandler {
 public:
  using StreamHandler::StreamHandler;

  void Start(const HealthCheckRequest& request) {
    // Until it has caught up the member says nothing: clients take that for a connection that is not ready.
    WhenCaughtUp([this, known = request.service().empty()] {
      HealthCheckResponse response;
      response.set_status(known ? HealthCheckResponse::SERVING : HealthCheckResponse::SERVICE_UNKNOWN);
      Send(ToPayload(response));
    });
  }
};

}  // namespace

void HealthService::AddTo(RpcMethods* methods) const {
  AddUnary<HealthCheckRequest, HealthCheckResponse>(
      methods, base_, HealthRpc("Check"),
      [this](const Call&, const HealthCheckRequest& request, HealthCheckResponse* response, Done done) {
        if (!request.service().empty()) return done(absl::NotFoundError("unknown service"));
        response->set_status(StatusOf(*base_->member));
        done(absl::OkStatus());
      });
  AddUnary<HealthListRequest, HealthListResponse>(
      methods, base_, HealthRpc("List"),
      [this](const Call&, const HealthListRequest&, HealthListResponse* response, Done done) {
        (*response->mutable_statuses())[""].set_status(StatusOf(*base_->member));
        done(absl::OkStatus());
      });
  AddServerStream<HealthCheckRequest, HealthWatchHandler>(
      methods, base_, HealthRpc("Watch"), CallClass::kOrdinary,
      [](HealthWatchHandler& handler, const Call&, const HealthCheckRequest& request) { handler.Start(request); });
}

}  // namespace keel::server
