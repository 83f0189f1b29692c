#pragma once

// A raft::Node whose threads are simulated as events. It uses the production mailbox, driver and jobs
// (raft/node_base.h), and its seed decides when each runs. The seed also decides whether a thread that posts an input
// runs the Raft loop and applies cheap entries inline, or leaves that to the raft and apply threads.
//
// Owned by one thread. Lives from a start of its member to the next stop or crash.

#include <functional>
#include <optional>
#include <vector>

#include "base/random.h"
#include "raft/node_base.h"
#include "tests/proof/sim/options.h"
#include "tests/proof/sim/world.h"

namespace keel::sim {

class SimNode final : public raft::NodeBase {
 public:
  // The process and machine that the node runs on.
  class Process {
   public:
    virtual ~Process() = default;
    // Runs `action` after `delay`. The action waits while the process is paused, and is dropped if the process ends.
    virtual void After(SimTime delay, std::function<void()> action) = 0;
    // Like After(), but `delay` begins when the disk no longer stalls.
    virtual void AfterDisk(SimTime delay, std::function<void()> action) = 0;
    virtual bool has_faults() const = 0;
    virtual double clock_rate() const = 0;
    // Tells the process to exit. This call must not destroy the node.
    virtual void OnFatal(const absl::Status& why) = 0;

    // These report events to the checkers.
    virtual void OnRefused(const absl::Status& why) = 0;
    virtual void OnTurn() = 0;
    virtual void OnTick() {}
    virtual void OnPropose(const raft::Payload& /*payload*/) {}
    virtual void OnLogJob(const raft::LogJob& /*job*/) {}
    virtual void OnApplyJob(const raft::ApplyJob& /*job*/) {}
    virtual void OnFetch() {}
  };

  SimNode(const SimOptions* options, raft::MemberId id, uint64_t seed, raft::InitialState initial,
          raft::StableStore* log, raft::Transport* transport, raft::StateMachine* state_machine, const Clock* clock,
          Process* process);

  void Start();
  // Stops the node after attempting the log write in progress. The caller has set the disk to fail during that write.
  void Crash();
  void Stop() override;
  void DeliverOne(raft::Message&& message) { DeliverFrom({&message, 1}); }
  // Runs one pass of the Raft loop that calls `input` directly on the core, for example to force an election.
  void Inject(absl::FunctionRef<void(raft::Core&)> input);

  absl::Status Propose(raft::Payload payload, absl::Time deadline) override;
  void ReadIndex(absl::Time deadline, raft::ReadDone done) override;

  const raft::Core& core() const { return driver_.core(); }
  const raft::CoreStatus& core_status() const { return driver_.status(); }
  bool is_idle() const { return log_jobs_.empty() && writing_.empty() && apply_jobs_.empty(); }

 private:
  void OnArrival(raft::ProducerThread producer) override;
  void OnRefused(const absl::Status& why) override;
  void QueueLogJob(raft::LogJob job) override;
  void QueueApplyJob(raft::ApplyJob job) override;
  void QueueFetch(const raft::FetchWork& work) override;

  void Tick();
  void TakeTurn(bool tick);
  void InTurn(absl::FunctionRef<void()> turn);
  void WakeRaftThread();
  void WakeLogWriter();
  void WakeApplyThread();
  void ApplyOneGroup();
  SimTime Latency(SimTime max);

  const SimOptions& sim_;
  const Clock& clock_;
  Process& process_;
  Random random_;

  bool running_ = false;
  bool in_turn_ = false;
  bool arrived_in_turn_ = false;
  bool raft_thread_awake_ = false;
  bool log_writer_awake_ = false;
  bool apply_thread_awake_ = false;
  // If true, the thread that posted the current input also applies cheap entries, instead of the apply thread.
  bool producer_applies_ = false;
  std::vector<raft::LogJob> log_jobs_;
  std::vector<raft::LogJob> writing_;  // The jobs that the log writer has taken.
  std::vector<raft::ApplyJob> apply_jobs_;
};

}  // namespace keel::sim
