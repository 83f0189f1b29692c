#pragma once

// What all handlers stand on, and the two ways by which a call reaches the state: through the log, or past a read gate.

#include <utility>
#include <variant>

#include "absl/status/statusor.h"
#include "proto/command.pb.h"
#include "server/store/caller.h"
#include "server/store/guard/admission.h"
#include "server/store/guard/stream_monitor.h"
#include "server/store/member.h"
#include "server/store/read/point_reads.h"
#include "server/store/read/reply_budget.h"
#include "server/store/request_timeline.h"
#include "server/store/worker_pool.h"

namespace keel::server {

class ClientShares;
class DelayedRefusals;
class HistoryShares;
class NamespaceRates;
class RequestObserver;
class Tokens;

// Borrowed by every handler; owned by ApiServices.
struct ApiBase {
  const Member* member = nullptr;
  Admission* admission = nullptr;
  StreamMonitor* monitor = nullptr;
  PointReads* points = nullptr;     // Where a single key is read.
  WorkerPool* readers = nullptr;    // For reads of more than one key.
  WorkerPool* hashes = nullptr;     // For what goes over the whole history.
  WorkerPool* snapshots = nullptr;  // For the reading of checkpoints, which takes longer.
  ReplyBudget* replies = nullptr;   // The memory for what is read.
  Tokens* tokens = nullptr;
  RequestObserver* observer = nullptr;  // Null: no slow log and no traces.
  NamespaceRates* rates = nullptr;
  DelayedRefusals* refusals = nullptr;  // For those of `rates`.
  ClientShares* shares = nullptr;
  HistoryShares* histories = nullptr;
};

// Records that a stage of a request ends now. `timeline` is Call::timeline.
inline void EndStage(const Member& member, RequestTimeline* timeline, RequestTimeline::Stage stage) {
  if (timeline != nullptr) timeline->End(stage, member.clock->Now());
}

// What an ended ReadIndex means to a caller who asked with `call`: kUnavailable "etcdserver: request timed out" or
// "etcdserver: server stopped", kDeadlineExceeded "context deadline exceeded" when it was the caller's own deadline.
absl::Status ReadError(const absl::Status& status, const Call& call);

// It has waited in line for longer than its caller does.
inline bool IsTooLate(const ApiBase& base, const Call& call) { return base.member->clock->Now() >= call.deadline; }

// Linearizable: everything committed before this call is applied here when `done` gets OK. Errors as in ReadError().
void AwaitReadable(const Member& member, const Call& call, Done done);

// For reads that take what is here: OK at once, but on a member that has just started, where it is AwaitReadable(): no
// answer is older than what the member answered before it stopped.
void AwaitCaughtUp(const Member& member, const Call& call, Done done);
// The same for any callable, which becomes a `Done`, and so is allocated, only when the call has to wait.
template <typename Callback>
void AwaitCaughtUp(const Member& member, const Call& call, Callback done) {
  if (member.HasCaughtUp()) return done(absl::OkStatus());
  AwaitReadable(member, call, std::move(done));
}

// Sends `command` through the log. OK: `response` is what apply answered, its header completed; with the revision after
// the command where apply left it at 0.
template <typename Response>
void Propose(const Member& member, const Call& call, command::Command command, Response* response, Done done) {
  if (call.identity != nullptr) *command.mutable_caller() = *call.identity;
  member.proposer->Submit(std::move(command), call.deadline,
                          [&member, response, timeline = call.timeline,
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
