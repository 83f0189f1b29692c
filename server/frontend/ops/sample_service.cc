#include "server/frontend/ops/sample_service.h"

#include <string>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/time/clock.h"
#include "server/cluster/peer/peer_identity.h"
#include "server/cluster/peer/peer_method.h"
#include "server/frontend/etcd/etcd_errors.h"
#include "server/store/handlers.h"
#include "server/store/metrics.h"

namespace keel::server {

console::SampleResponse SampleOf(const Member& member) {
  console::SampleResponse sample;
  FillStatus(member, sample.mutable_status());
  for (std::string& error : *sample.mutable_status()->mutable_errors()) error = EtcdTextOf(error);
  const std::string page = member.metrics->Render(member);
  for (const absl::string_view line : absl::StrSplit(page, '\n', absl::SkipEmpty())) {
    if (line[0] == '#' || absl::StartsWith(line, "grpc_")) continue;
    if (absl::StartsWith(line, "keel_namespace_") && !absl::StartsWith(line, "keel_namespace_refusing")) continue;
    absl::StrAppend(sample.mutable_metrics(), line, "\n");
  }
  sample.set_unix_micros(absl::ToUnixMicros(absl::Now()));
  return sample;
}

void SampleService::AddTo(RpcMethods* methods) {
  using console::SampleRequest, console::SampleResponse;
  AddPeerMethod<SampleRequest, SampleResponse>(
      methods, "keel.console.Samples", "Sample",
      [this](const SampleRequest& request, absl::Time deadline, const PeerAnswer<SampleResponse>& answer) {
        const Member* const member = member_.load(std::memory_order_acquire);
        if (member == nullptr) return answer(absl::UnavailableError("the member is starting"));
        const absl::Status status = CheckCaller(request, member->cluster_id, member->state->beginning());
        if (!status.ok()) return answer(status);
        worker_.Run([member, deadline, answer] {
          if (Clock::Real().Now() >= deadline) return answer(absl::DeadlineExceededError("the member is busy"));
          answer(SampleOf(*member));
        });
      });
}

}  // namespace keel::server
