#include "server/frontend/etcd/gateway/gateway_call.h"

#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/clock.h"

namespace keel::server {
bool OpenCalls::Add(GatewayCall* call, std::weak_ptr<GatewayCall> weak) {
  absl::MutexLock lock(&mu_);
  if (stopped_) return false;
  calls_.emplace(call, std::move(weak));
  return true;
}

void OpenCalls::Remove(GatewayCall* call) {
  absl::MutexLock lock(&mu_);
  calls_.erase(call);
}

void OpenCalls::Stop() {
  std::vector<std::shared_ptr<GatewayCall>> calls;
  {
    absl::MutexLock lock(&mu_);
    stopped_ = true;
    for (const auto& [raw, weak] : calls_) {
      if (auto call = weak.lock()) calls.push_back(std::move(call));
    }
  }
  for (const auto& call : calls) call->Cancel();
  calls.clear();
  absl::MutexLock lock(&mu_);
  auto none = [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) { return calls_.empty(); };
  mu_.Await(absl::Condition(&none));
}

RpcHeaders ToRpcHeaders(const CallHeaders& headers, const Route& route, absl::Time now) {
  RpcHeaders read;
  read.path = route.method;
  // No common name: browsers send a client certificate along with the requests of any page.
  read.origin = std::make_shared<ClientOrigin>(ClientOrigin{.address = headers.client_address});
  if (headers.deadline != absl::InfiniteFuture()) read.timeout = headers.deadline - now;
  for (const auto& [name, value] : headers.metadata) read.AddMetadata(name, value);
  return read;
}

absl::Status CheckRequest(const GatewayParts& parts, const CallHeaders& headers, const std::string& wire) {
  if (headers.deadline <= Clock::Real().Now()) return absl::DeadlineExceededError("context deadline exceeded");
  if (wire.size() <= parts.message_bytes_max) return absl::OkStatus();
  return absl::ResourceExhaustedError(
      absl::StrCat("grpc: received message larger than max (", wire.size(), " vs. ", parts.message_bytes_max, ")"));
}

}  // namespace keel::server
