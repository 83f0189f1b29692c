#include "client/src/status_round.h"

#include "client/src/convert.h"
#include "client/src/unary_call.h"

namespace keel::client {

void AskForStatus(
    Core& core, const std::vector<std::string>& endpoints, absl::Duration timeout,
    const std::function<void(const std::string& endpoint, const absl::StatusOr<StatusResponse>& status)>& answered) {
  constexpr CallTraits kOneAttempt = {
      .call_class = CallClass::kRepeatable, .is_write = false, .attempts_max = 1, .counts = false};
  for (const std::string& endpoint : endpoints) {
    StartCall<&Connection::maintenance, &etcdserverpb::Maintenance::Stub::AsyncStatus, StatusResponse>(
        core, kOneAttempt, {.timeout = timeout, .endpoint = endpoint},
        [](etcdserverpb::StatusRequest*) { return absl::OkStatus(); }, kByFromProto,
        [answered, endpoint](const absl::StatusOr<StatusResponse>& status) { answered(endpoint, status); });
  }
}

}  // namespace keel::client
