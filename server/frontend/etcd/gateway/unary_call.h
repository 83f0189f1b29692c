#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "base/clock.h"
#include "server/frontend/etcd/gateway/gateway_call.h"
#include "server/frontend/etcd/gateway/local_call.h"
#include "server/frontend/etcd/gateway/routes.h"
#include "server/transport/http/http_handler.h"

namespace keel::server {

// One request, one answer. Kept alive by the call until that has ended.
class UnaryCall final : public GatewayCall, public LocalCall::Caller, public std::enable_shared_from_this<UnaryCall> {
 public:
  using Done = absl::AnyInvocable<void(HttpResponse)>;

  UnaryCall(GatewayParts* parts, const Route* route, CallHeaders headers, Done done)
      : parts_(*parts),
        route_(*route),
        headers_(std::move(headers)),
        call_(std::make_shared<LocalCall>(&parts->workers, ToRpcHeaders(headers_, *route, Clock::Real().Now()))),
        done_(std::move(done)) {}

  // On a worker. `done` is called once, on a worker.
  void Start(std::string_view json);
  void Cancel() override { call_->Cancel(absl::CancelledError("context canceled")); }

 private:
  void OnAnswer(std::string wire, std::shared_ptr<const void> held) override {
    answer_ = std::move(wire);
    held_ = std::move(held);
  }
  void OnEnd(const absl::Status& status) override;
  HttpResponse ToResponse(const absl::Status& status);

  GatewayParts& parts_;
  const Route& route_;
  const CallHeaders headers_;
  const std::shared_ptr<LocalCall> call_;
  Done done_;
  std::string answer_;
  std::shared_ptr<const void> held_;
};

}  // namespace keel::server
