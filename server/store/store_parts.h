#pragma once

// What all handlers stand on, and the two ways by which a call reaches the state: through the log, or past a read gate.

#include <utility>
#include <variant>

#include "absl/status/statusor.h"
#include "base/run_queue.h"
#include "proto/command.pb.h"
#include "server/store/caller.h"
#include "server/store/guard/admission.h"
#include "server/store/guard/stream_monitor.h"
#include "server/store/member.h"
#include "server/store/read/point_reads.h"
#include "server/store/read/reply_budget.h"
#include "server/store/request_timeline.h"

namespace keel::server {

class AnsweredHashes;
struct AuthOptions;
struct SnapshotSlots;
class ClientShares;
class DelayedRefusals;
class HistoryShares;
class HistoryTrimmer;
class NamespaceRates;
class LoginHandler;
class RevisionTimes;
class Tokens;

// Borrowed by every handler; owned by the Store.
struct StoreParts {
  const Member* member = nullptr;
  Admission* admission = nullptr;
  StreamMonitor* monitor = nullptr;
  PointReads* points = nullptr;     // Where a single key is read.
  RunQueue* readers = nullptr;      // For reads of more than one key.
  RunQueue* renewals = nullptr;     // For the reads of a Caller that is a renewal.
  RunQueue* hashes = nullptr;       // For what goes over the whole history.
  RunQueue* snapshots = nullptr;    // For the reading of checkpoints, which takes longer.
  ReplyBudget* replies = nullptr;   // The memory for what is read.
  Tokens* tokens = nullptr;
  NamespaceRates* rates = nullptr;
  DelayedRefusals* refusals = nullptr;  // For those of `rates`.
  ClientShares* shares = nullptr;
  HistoryShares* histories = nullptr;
  HistoryTrimmer* trimmer = nullptr;
  const AuthOptions* auth = nullptr;
  LoginHandler* logins = nullptr;
  RunQueue* auth_changes = nullptr;  // Runs bcrypt, and waits for other members.
  AnsweredHashes* answered_hashes = nullptr;
  const RevisionTimes* revision_times = nullptr;
  std::shared_ptr<SnapshotSlots> snapshot_slots = nullptr;
  // Gives a grant an id, if it has none, and at least the minimum TTL.
  std::function<void(etcdserverpb::LeaseGrantRequest*)> complete_grant = nullptr;
};

// Records that a stage of a request ends now. `timeline` is Caller::timeline.
inline void EndStage(const Member& member, RequestTimeline* timeline, RequestTimeline::Stage stage) {
  if (timeline != nullptr) timeline->End(stage, member.clock->Now());
}

// What an ended ReadIndex means to a caller who asked with `caller`: kUnavailable errors::kTimedOut or
// errors::kStopped, kDeadlineExceeded "context deadline exceeded" when it was the caller's own deadline.
absl::Status ReadError(const absl::Status& status, const Caller& caller);

// It has waited in line for longer than its caller does.
inline bool IsTooLate(const StoreParts& parts, const Caller& caller) {
  return parts.member->clock->Now() >= caller.deadline;
}

// Linearizable: everything committed before this call is applied here when `done` gets OK. Errors as in ReadError().
void AwaitReadable(const Member& member, const Caller& caller, Done done);

// For reads that take what is here: OK at once, but on a member that has just started, where it is AwaitReadable(): no
// answer is older than what the member answered before it stopped.
void AwaitCaughtUp(const Member& member, const Caller& caller, Done done);
// The same for any callable, which becomes a `Done`, and so is allocated, only when the call has to wait.
template <typename Callback>
void AwaitCaughtUp(const Member& member, const Caller& caller, Callback done) {
  if (member.HasCaughtUp()) return done(absl::OkStatus());
  AwaitReadable(member, caller, std::move(done));
}

// Like AwaitCaughtUp(), but it waits for as long as the caller does.
void AwaitStart(const Member& member, const Caller& caller, Done done);

// Sends `command` through the log, to be applied with the rights of `caller`. Only `header` is filled in.
void Propose(const Member& member, const Caller& caller, command::Command command, etcdserverpb::ResponseHeader* header,
             Done done);

// The same for a command with a response. OK: `response` is what apply answered, its header completed; with the
// revision after the command where apply left it at 0.
template <typename Response>
void Propose(const Member& member, const Caller& caller, command::Command command, Response* response, Done done) {
  if (caller.identity != nullptr) *command.mutable_caller() = *caller.identity;
  member.proposer->Submit(std::move(command), caller.deadline,
                          [&member, response, timeline = caller.timeline,
                           done = std::move(done)](absl::StatusOr<ApplyResult> result) mutable {
                            EndStage(member, timeline, RequestTimeline::Stage::kProposal);
                            if (!result.ok()) return done(std::move(result).status());
                            if (timeline != nullptr) timeline->apply = result->timing;
                            if (!result->status.ok()) return done(std::move(result->status));
                            if (auto* applied = std::get_if<Response>(&result->response))
                              *response = std::move(*applied);
                            const int64_t revision = response->header().revision();
                            member.FillHeader(revision != 0 ? revision : result->revision, response->mutable_header());
                            done(absl::OkStatus());
                          });
}

}  // namespace keel::server
