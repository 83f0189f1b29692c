#include "server/store/store_parts.h"

#include "base/errors.h"
#include "server/store/metrics.h"

namespace keel::server {

absl::Status ReadError(const absl::Status& status, const Caller& caller) {
  if (absl::IsDeadlineExceeded(status)) {
    if (caller.deadline >= caller.client_deadline) return absl::DeadlineExceededError("context deadline exceeded");
    return errors::kTimedOut();
  }
  if (absl::IsUnavailable(status)) return errors::kStopped();
  return status;
}

void AwaitReadable(const Member& member, const Caller& caller, Done done) {
  const absl::Time asked = member.metrics == nullptr ? absl::Time() : member.clock->Now();
  // Not the whole call: another thread reads and frees what is captured here, for every linearizable read.
  auto on_index = [&member, asked, client_deadline = caller.client_deadline, deadline = caller.deadline,
                   timeline = caller.timeline, done = std::move(done)](const absl::Status& status) mutable {
    const absl::Time now = member.clock->Now();
    if (member.metrics != nullptr) member.metrics->ReadIndexEnded(status.ok(), now - asked);
    if (timeline != nullptr) timeline->End(RequestTimeline::Stage::kReadIndex, now);
    if (!status.ok()) return done(ReadError(status, {.client_deadline = client_deadline, .deadline = deadline}));
    done(absl::OkStatus());
  };
  member.AwaitCurrent(caller.deadline, std::move(on_index));
}

void AwaitCaughtUp(const Member& member, const Caller& caller, Done done) {
  AwaitCaughtUp<Done>(member, caller, std::move(done));
}

void Propose(const Member& member, const Caller& caller, command::Command command, etcdserverpb::ResponseHeader* header,
             Done done) {
  if (caller.identity != nullptr) *command.mutable_caller() = *caller.identity;
  member.proposer->Submit(std::move(command), caller.deadline,
                          [&member, header, done = std::move(done)](const absl::StatusOr<ApplyResult>& result) mutable {
                            if (!result.ok()) return done(result.status());
                            member.FillHeader(result->revision, header);
                            done(result->status);
                          });
}

void AwaitStart(const Member& member, const Caller& caller, Done done) {
  if (member.HasCaughtUp()) return done(absl::OkStatus());
  if (caller.is_cancelled()) return done(absl::CancelledError("context canceled"));
  // It waits in attempts, so that a caller who has gone is soon forgotten.
  Caller attempt = caller;
  attempt.deadline = std::min(caller.client_deadline, member.clock->Now() + member.limits.request_timeout);
  member.AwaitCurrent(attempt.deadline, [&member, attempt, done = std::move(done)](const absl::Status& status) mutable {
    const bool goes_on = absl::IsDeadlineExceeded(status) && attempt.deadline < attempt.client_deadline;
    goes_on ? AwaitStart(member, attempt, std::move(done)) : done(ReadError(status, attempt));
  });
}

}  // namespace keel::server
