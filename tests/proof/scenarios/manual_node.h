#pragma once

// A raft::Driver whose jobs wait until the owner runs them, one at a time: the member of scripts and of the explorer.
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

    // The owner truncates the log by hand, so the truncation policy is shown nothing to truncate.
    uint64_t BytesAfter(Index /*index*/) const override { return 0; }
    Index DurableApplied() const override { return Index(0); }
    void OnLeadership(Role, Term, MemberId) override {}
  };

  ManualNode(const CoreOptions& options, const InitialState& initial, Owner* owner);
  // REQUIRES: no read waits in `other`.
  ManualNode(const ManualNode& other, Owner* owner);

  // Each is one turn.
  void Tick();
  void Inject(absl::FunctionRef<void(Core&)> input) { driver_.Inject(input, now_); }
  void Post(Event event);
  void Read(ReadDone done);
  // The result of Core::Step.
  absl::Status Deliver(Message message);

  // Each runs the oldest job of its kind, and the turn that follows. REQUIRES: such a job waits.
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
