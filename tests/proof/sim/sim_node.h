#pragma once

// A raft::Node whose threads are events. Mailbox, driver and jobs are the production ones (raft/node_base.h); this
// class only chooses, by its seed, when each runs. The hand-overs of the real threads are among the choices: the
// producer of an input takes the turn itself or leaves it to the raft thread, and applies quick entries itself or
// leaves them to the apply thread.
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
    // `action` is dropped if the process ends first, and waits while the process is paused.
    virtual void After(SimTime delay, std::function<void()> action) = 0;
    // The same, but `delay` begins when the disk no longer stalls.
    virtual void AfterDisk(SimTime delay, std::function<void()> action) = 0;
    virtual bool has_faults() const = 0;
    virtual double clock_rate() const = 0;
    // The member must end. The node may not be destroyed in this call.
    virtual void OnFatal(const absl::Status& why) = 0;

    // For checks.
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
  // The log writer runs the write it has begun, on a disk that the caller has set to stop at some point. Nothing else
  // runs again.
  void Crash();
  void Stop() override;
  void DeliverOne(raft::Message&& message) { DeliverFrom({&message, 1}); }
  // See raft::Driver::Inject.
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
  bool producer_applies_ = false;  // In this turn.
  std::vector<raft::LogJob> log_jobs_;
  std::vector<raft::LogJob> writing_;  // Taken by the log writer.
  std::vector<raft::ApplyJob> apply_jobs_;
};

}  // namespace keel::sim
