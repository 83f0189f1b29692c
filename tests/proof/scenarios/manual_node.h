#pragma once

// A raft::Driver whose jobs wait until the owner runs them, one at a time.
// Scripted scenarios and the explorer use it as their member.
//
// Owned by one thread.

#include <span>
#include <vector>

#include "raft/applied_waiters.h"
#include "raft/driver.h"

namespace keel::raft::scenario {

class ManualNode final : Driver::Host {
 public:
  // The node's log, state machine and network.
  class Owner : public StableStore, public StateMachine, public Transport {
   public:
    virtual void OnWriteQueued(const StableBatch& batch) = 0;

    // These return zero to turn automatic truncation off, because the owner truncates the log itself.
    uint64_t BytesAfter(Index /*index*/) const override { return 0; }
    Index DurableApplied() const override { return Index(0); }
    void OnLeadership(Role, Term, MemberId) override {}
  };

  ManualNode(const CoreOptions& options, const InitialState& initial, Owner* owner);
  // Copies `other`, which must have no pending read.
  ManualNode(const ManualNode& other, Owner* owner);

  // Each of these feeds in one input and runs one pass of the Raft loop.
  void Tick();
  void Inject(absl::FunctionRef<void(Core&)> input) { driver_.Inject(input, now_); }
  void Post(Event event);
  void Read(ReadDone done);
  // Delivers `message`, and returns the result of Core::Step.
  absl::Status Deliver(Message message);

  // Each runs the oldest queued job of its kind, then one pass of the Raft loop. REQUIRES: such a job is queued.
  absl::Status RunLogJob();
  void RunApplyJob();
  void RunFetch();

  const Core& core() const { return driver_.core(); }
  const std::vector<LogJob>& log_jobs() const { return log_jobs_; }
  const std::vector<ApplyJob>& apply_jobs() const { return apply_jobs_; }
  bool has_fetch() const { return !fetches_.empty(); }

 private:
  void QueueLogJob(LogJob job) override;
  void QueueApplyJob(ApplyJob job) override { apply_jobs_.push_back(std::move(job)); }
  void QueueFetch(const FetchWork& work) override { fetches_.push_back(work); }
  void OnRefused(const absl::Status& why) override { refusal_ = why; }
  void Turn(Inbox inbox, bool tick = false) { driver_.Turn(&inbox, now_, tick); }

  Owner& owner_;
  AppliedWaiters waiters_;
  Driver driver_;
  absl::Time now_;
  absl::Status refusal_;
  std::vector<LogJob> log_jobs_;
  std::vector<ApplyJob> apply_jobs_;
  std::vector<FetchWork> fetches_;
};

}  // namespace keel::raft::scenario
