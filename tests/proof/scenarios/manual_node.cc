#include "tests/proof/scenarios/manual_node.h"

#include <cstdint>
#include <utility>

#include "base/check.h"
#include "base/status_macros.h"

namespace keel::raft::scenario {

ManualNode::ManualNode(const CoreOptions& options, const InitialState& initial, Owner* owner)
    : owner_(*owner),
      waiters_(initial.applied),
      driver_({.core = options}, initial, {this, owner, owner, owner, &waiters_}) {}

ManualNode::ManualNode(const ManualNode& other, Owner* owner)
    : owner_(*owner),
      waiters_(other.driver_.status().applied),
      driver_(other.driver_, {this, owner, owner, owner, &waiters_}),
      now_(other.now_),
      log_jobs_(other.log_jobs_),
      apply_jobs_(other.apply_jobs_),
      fetches_(other.fetches_) {}

void ManualNode::Tick() {
  now_ += NodeOptions().tick;
  Turn({}, /*tick=*/true);
}

void ManualNode::Post(Event event) {
  Inbox inbox;
  inbox.events.push_back(std::move(event));
  Turn(std::move(inbox));
}

void ManualNode::Read(ReadDone done) {
  Inbox inbox;
  inbox.reads.push_back({absl::InfiniteFuture(), std::move(done)});
  Turn(std::move(inbox));
}

absl::Status ManualNode::Deliver(Message message) {
  Turn({.messages = {std::move(message)}});
  return std::exchange(refusal_, absl::OkStatus());
}

void ManualNode::QueueLogJob(LogJob job) {
  if (const auto* append = std::get_if<LogAppend>(&job); append != nullptr && append->ticket)
    owner_.OnWriteQueued(append->batch);
  log_jobs_.push_back(std::move(job));
}

absl::Status ManualNode::RunLogJob() {
  KEEL_ASSIGN_OR_RETURN(LogResult result, RunLogJobs(std::span(log_jobs_).first(1), &owner_));
  log_jobs_.erase(log_jobs_.begin());
  owner_.Send(std::move(result.messages));
  if (result.event) {
    Post(*std::move(result.event));
  } else {
    Turn({.appends_done = 1, .appended = result.ticket});
  }
  return absl::OkStatus();
}

void ManualNode::RunApplyJob() {
  absl::StatusOr<ApplyProgress> progress =
      RunApplyJobs(std::span(apply_jobs_).first(1), {SIZE_MAX, SIZE_MAX}, owner_, &owner_);
  KEEL_CHECK_OK(progress.status());
  if (progress->jobs > 0) apply_jobs_.erase(apply_jobs_.begin());
  waiters_.Advance(progress->applied);
  if (progress->event) return Post(*std::move(progress->event));
  Turn({.applied = progress->applied});
}

void ManualNode::RunFetch() {
  absl::StatusOr<Fetched> fetched = raft::RunFetch(fetches_.front(), owner_);
  KEEL_CHECK_OK(fetched.status());
  fetches_.erase(fetches_.begin());
  Post(*std::move(fetched));
}

}  // namespace keel::raft::scenario
