#include "server/store/store_parts.h"

#include "server/cluster/stopped.h"
#include "server/store/metrics.h"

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
  // Not the whole call: another thread reads and frees what is captured here, for every linearizable read.
  auto on_index = [&member, asked, client_deadline = call.client_deadline, deadline = call.deadline,
                   timeline = call.timeline, done = std::move(done)](const absl::Status& status, raft::Index) mutable {
    const absl::Time now = member.clock->Now();
    if (member.metrics != nullptr) member.metrics->ReadIndexEnded(status.ok(), now - asked);
    if (timeline != nullptr) timeline->End(RequestTimeline::Stage::kReadIndex, now);
    if (!status.ok()) return done(ReadError(status, {.client_deadline = client_deadline, .deadline = deadline}));
    if (member.start_gate != nullptr) member.start_gate->Open();
    done(absl::OkStatus());
  };
  member.node->ReadIndex(call.deadline, std::move(on_index));
}

void AwaitCaughtUp(const Member& member, const Call& call, Done done) {
  AwaitCaughtUp<Done>(member, call, std::move(done));
}

}  // namespace keel::server
