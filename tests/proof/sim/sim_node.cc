#include "tests/proof/sim/sim_node.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "raft/log_writer.h"

namespace keel::sim {
namespace {

raft::NodeOptions NodeOptionsOf(const SimOptions& sim, raft::MemberId id, uint64_t seed) {
  raft::NodeOptions options{.core = sim.core,
                            .tick = absl::Microseconds(sim.tick),
                            .apply_batch_entries_max = sim.apply_group_max,
                            .log_entries_kept = sim.log_entries_kept,
                            .log_bytes_kept_max = sim.log_bytes_kept_max};
  if (seed % 4 == 0) options.apply_lag_max = 3;  // A small limit makes the node refuse proposals now and then.
  options.core.id = id;
  options.core.seed = seed;
  return options;
}

}  // namespace

SimNode::SimNode(const SimOptions* options, raft::MemberId id, uint64_t seed, raft::InitialState initial,
                 raft::StableStore* log, raft::Transport* transport, raft::StateMachine* state_machine,
                 const Clock* clock, Process* process)
    : NodeBase(NodeOptionsOf(*options, id, seed), std::move(initial), log, transport, state_machine,
               [process](const absl::Status& why) { process->OnFatal(why); }),
      sim_(*options),
      clock_(*clock),
      process_(*process),
      random_(seed) {}

void SimNode::Start() {
  running_ = true;
  process_.After(random_.Between(0, sim_.tick), [this] { Tick(); });
  InTurn([this] { FirstTurn(clock_.Now()); });
  TakeTurn(/*tick=*/false);
}

void SimNode::Crash() {
  running_ = false;
  mailbox_.Close();
  if (!writing_.empty() && !failure_.failed()) (void)raft::RunLogJobs(writing_, &store_);
  writing_.clear();
}

void SimNode::Stop() {
  Crash();
  LastTurn();
  waiters_.Close(raft::Stopping());
}

void SimNode::Inject(absl::FunctionRef<void(raft::Core&)> input) {
  TakeTurn(/*tick=*/false);
  if (failure_.failed()) return;
  InTurn([&] {
    driver_.Inject(input, clock_.Now());
    Publish(/*ticked=*/false);
  });
}

absl::Status SimNode::Propose(raft::Payload payload, absl::Time deadline) {
  process_.OnPropose(payload);
  return NodeBase::Propose(std::move(payload), deadline);
}

void SimNode::ReadIndex(absl::Time deadline, raft::ReadDone done) {
  if (sim_.broken_rule == BrokenRule::kReadWithoutQuorum) return done(absl::OkStatus(), applied());
  NodeBase::ReadIndex(deadline, std::move(done));
}

void SimNode::OnRefused(const absl::Status& why) {
  process_.OnRefused(why);
  NodeBase::OnRefused(why);
}

// --- Turns.

void SimNode::OnArrival(raft::ProducerThread producer) {
  if (!running_) return;
  if (in_turn_) {
    arrived_in_turn_ = true;
    return;
  }
  if (!random_.Chance(sim_.producer_takes_turn)) return WakeRaftThread();
  producer_applies_ = producer == raft::ProducerThread::kMayWait && random_.Chance(sim_.producer_applies);
  TakeTurn(/*tick=*/false);
  producer_applies_ = false;
  if (!apply_thread_awake_ && !apply_jobs_.empty()) ApplyOneGroup();
}

void SimNode::WakeRaftThread() {
  if (std::exchange(raft_thread_awake_, true)) return;
  process_.After(random_.Between(0, 100), [this] {
    raft_thread_awake_ = false;
    TakeTurn(/*tick=*/false);
  });
}

void SimNode::Tick() {
  const auto tick = static_cast<SimTime>(static_cast<double>(sim_.tick) / process_.clock_rate());
  process_.After(tick + random_.Between(-1000, 1000), [this] { Tick(); });
  process_.OnTick();
  TakeTurn(/*tick=*/true);
}

void SimNode::TakeTurn(bool tick) {
  InTurn([&] {
    CollectInputs();
    Turn(clock_.Now(), tick);
  });
}

void SimNode::InTurn(absl::FunctionRef<void()> turn) {
  in_turn_ = true;
  turn();
  in_turn_ = false;
  if (!failure_.failed()) process_.OnTurn();
  if (std::exchange(arrived_in_turn_, false)) WakeRaftThread();
}

// --- Workers.

SimTime SimNode::Latency(SimTime max) {
  return random_.Between(0, process_.has_faults() ? max : std::min(max, 5 * kMillisecond));
}

void SimNode::QueueLogJob(raft::LogJob job) {
  process_.OnLogJob(job);
  if (auto* append = std::get_if<raft::LogAppend>(&job);
      append != nullptr && sim_.broken_rule == BrokenRule::kAckBeforeSync) {
    transport_.Send(std::exchange(append->after, {}));
  }
  log_jobs_.push_back(std::move(job));
  WakeLogWriter();
}

void SimNode::WakeLogWriter() {
  if (log_writer_awake_) return;
  if (writing_.empty()) writing_.swap(log_jobs_);
  if (writing_.empty()) return;
  log_writer_awake_ = true;
  process_.AfterDisk(Latency(sim_.sync_max), [this] {
    const size_t done = raft::WriteAndReport(writing_, &store_, &transport_, &mailbox_, &failure_);
    writing_.erase(writing_.begin(), writing_.begin() + static_cast<std::ptrdiff_t>(done));
    log_writer_awake_ = false;
    WakeLogWriter();
  });
}

void SimNode::QueueApplyJob(raft::ApplyJob job) {
  process_.OnApplyJob(job);
  const bool by_producer = producer_applies_ && IsQuick(job);
  apply_jobs_.push_back(std::move(job));
  if (!by_producer) WakeApplyThread();
}

void SimNode::WakeApplyThread() {
  if (apply_jobs_.empty() || std::exchange(apply_thread_awake_, true)) return;
  process_.After(Latency(sim_.apply_max), [this] { ApplyOneGroup(); });
}

void SimNode::ApplyOneGroup() {
  apply_thread_awake_ = true;
  // Take the jobs out of the queue first, because the state machine's callbacks may run the Raft loop and queue more.
  std::vector<raft::ApplyJob> jobs = std::exchange(apply_jobs_, {});
  const size_t done = ApplyAndReport(jobs);
  jobs.erase(jobs.begin(), jobs.begin() + static_cast<std::ptrdiff_t>(done));
  std::move(apply_jobs_.begin(), apply_jobs_.end(), std::back_inserter(jobs));
  apply_jobs_ = std::move(jobs);
  apply_thread_awake_ = false;
  WakeApplyThread();
}

void SimNode::QueueFetch(const raft::FetchWork& work) {
  process_.OnFetch();
  process_.After(Latency(20 * kMillisecond), [this, work] { FetchAndReport(work); });
}

}  // namespace keel::sim
