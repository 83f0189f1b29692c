#include "server/api/api_base.h"

#include "server/metrics.h"
#include "server/stopped.h"

namespace keel::server {

absl::Status ReadError(const absl::Status& status, const Call& call) {
  if (absl::IsDeadlineExceeded(status)) {
    if (call.deadline >= call.client_deadline) return absl::DeadlineExceededError("context deadline exceeded");
    return absl::UnavailableError("etcdserver: request timed out");
  }
  if (absl::IsUnavailable(status)) return ServerStopped();
  return status;
}

void AwaitReadable(const Member& member, const Call& call, Done done) {
  const absl::Time asked = member.metrics == nullptr ? absl::Time() : member.clock->Now();
  member.node->ReadIndex(
      call.deadline, [call, &member, asked, done = std::move(done)](const absl::Status& status, raft::Index) mutable {
        const absl::Time now = member.clock->Now();
        if (member.metrics != nullptr) member.metrics->ReadIndexEnded(status.ok(), now - asked);
        if (call.timeline != nullptr) call.timeline->End(RequestTimeline::Stage::kReadIndex, now);
        if (!status.ok()) return done(ReadError(status, call));
        if (member.start_gate != nullptr) member.start_gate->Open();
        done(absl::OkStatus());
      });
}

void AwaitCaughtUp(const Member& member, const Call& call, Done done) {
  if (member.HasCaughtUp()) return done(absl::OkStatus());
  AwaitReadable(member, call, std::move(done));
}

}  // namespace keel::server
