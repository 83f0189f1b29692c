#include "raft/node.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <mutex>
#include <thread>
#include <utility>

#include "base/run_queue.h"
#include "base/thread_name.h"
#include "raft/log_writer.h"
#include "raft/node_base.h"
#include "raft/worker.h"

namespace keel::raft {
namespace {

// A turn that finds more than this says that much is going on; so many turns in a row that find no more, that it is
// over. Slow to call it quiet: under load every turn of the raft thread that gathers more is worth two small ones.
constexpr size_t kQuietItemsMax = 8;
constexpr int kQuietTurns = 32;

// Says, for as long as it lives, that the calling thread is in a turn of `node`. A thread may be in turns of several:
// where a transport calls straight into another node of the same process.
class TurnMark {
 public:
  explicit TurnMark(const void* node) : node_(node), outer_(std::exchange(innermost_, this)) {}
  ~TurnMark() { innermost_ = outer_; }
  TurnMark(const TurnMark&) = delete;
  TurnMark& operator=(const TurnMark&) = delete;

  // In one of any node.
  static bool HasAny() { return innermost_ != nullptr; }
  static bool Has(const void* node) {
    for (const TurnMark* mark = innermost_; mark != nullptr; mark = mark->outer_) {
      if (mark->node_ == node) return true;
    }
    return false;
  }

 private:
  static thread_local const TurnMark* innermost_;
  const void* const node_;
  const TurnMark* const outer_;
};
thread_local const TurnMark* TurnMark::innermost_ = nullptr;

// The threads of node.h.
class ThreadedNode final : public NodeBase {
 public:
  ThreadedNode(const NodeOptions& options, InitialState initial, StableStore* store, Transport* transport,
               StateMachine* state_machine, const Clock* clock, std::function<void(absl::Status)> on_fatal)
      : NodeBase(options, std::move(initial), store, transport, state_machine, std::move(on_fatal)),
        clock_(*clock),
        log_writer_(store, transport, &mailbox_, &failure_),
        apply_loop_("apply", [this](std::span<ApplyJob> jobs) { return ApplyAndReport(jobs); }) {
    raft_thread_ = std::thread([this] { Run(); });
  }

  ~ThreadedNode() override { Stop(); }

  void Stop() override {
    std::lock_guard<std::mutex> lock(stop_mu_);
    mailbox_.Close();
    if (raft_thread_.joinable()) raft_thread_.join();
    apply_loop_.Stop();
    log_writer_.Stop();
    log_reader_.Stop();
    waiters_.Close(Stopping());
  }

 private:
  void Run() {
    NameThread("raft");
    absl::Time now = clock_.Now();
    absl::Time next_tick = now + options_.tick;
    {
      std::lock_guard<std::mutex> turn(turn_mu_);
      const TurnMark mark(this);
      FirstTurn(now);
      started_ = true;
    }
    while (mailbox_.Wait(absl::ToChronoNanoseconds(next_tick - now))) {
      std::lock_guard<std::mutex> turn(turn_mu_);
      const TurnMark mark(this);
      now = clock_.Now();
      const bool ticks = now >= next_tick;
      if (ticks) next_tick = NextTick(next_tick, now);
      TakeTurn(now, ticks);
    }
    std::lock_guard<std::mutex> turn(turn_mu_);
    ended_ = true;
    LastTurn();
  }

  void OnArrival(ProducerThread producer) override {
    if (is_busy_ || failure_.failed()) return mailbox_.Wake();
    const bool helps = producer == ProducerThread::kMayWait && !TurnMark::HasAny();
    // Deeper in a turn, or another thread has it: whoever has it looks again after it.
    if (TurnMark::Has(this)) return;
    {
      std::unique_lock<std::mutex> turn(turn_mu_, std::try_to_lock);
      if (!turn.owns_lock()) return;
      if (!started_ || ended_) return;
      const TurnMark mark(this);
      if (helps) done_by_ = DoneBy::kWhoBringsIt;
      TakeTurn(clock_.Now(), /*ticks=*/false);
      done_by_ = DoneBy::kItsThread;
    }
    if (helps) apply_loop_.Help();
    if (mailbox_.pending()) mailbox_.Wake();
  }

  // Everything from the mailbox to where it leads. REQUIRES: turn_mu_.
  void TakeTurn(absl::Time now, bool ticks) {
    const size_t items = CollectInputs();
    quiet_turns_ = items > kQuietItemsMax ? 0 : std::min(quiet_turns_ + 1, kQuietTurns);
    is_busy_ = quiet_turns_ < kQuietTurns;
    Turn(now, ticks);
    // Under load, a turn for each proposal costs every member a message, a wake-up and a share of a sync. While the
    // log is being written, new entries could not be synced here anyway. A slow disk delays nothing, because the
    // message that commits the entries ends the deferral too; nor does a slow network, because the write ends it.
    const CoreStatus& status = driver_.status();
    mailbox_.DeferProposals(is_busy_ && driver_.is_appending() && status.commit < status.last.index);
  }

  // After a pause of the process what its peers say is news; how many ticks it missed is not.
  absl::Time NextTick(absl::Time last, absl::Time now) const {
    const absl::Time next = last + options_.tick;
    return next > now ? next : now + options_.tick;
  }

  void QueueLogJob(LogJob job) override { log_writer_.Push(std::move(job)); }
  void QueueApplyJob(ApplyJob job) override {
    const bool helps = done_by_ == DoneBy::kWhoBringsIt && !is_busy_ && IsQuick(job);
    apply_loop_.Push(std::move(job), helps ? DoneBy::kWhoBringsIt : DoneBy::kItsThread);
  }
  void QueueFetch(const FetchWork& work) override {
    log_reader_.Run([this, work] { FetchAndReport(work); });
  }

  const Clock& clock_;

  // Thread-safe.
  std::atomic<bool> is_busy_ = false;  // Set by turns.
  LogWriter log_writer_;
  Worker<ApplyJob> apply_loop_;
  RunQueue log_reader_{"log-reader"};

  // The turn's: guarded by turn_mu_.
  std::mutex turn_mu_;
  int quiet_turns_ = kQuietTurns;
  DoneBy done_by_ = DoneBy::kItsThread;  // What may wait of what the turn brings.
  bool started_ = false;
  bool ended_ = false;

  std::mutex stop_mu_;
  std::thread raft_thread_;
};

}  // namespace

Node::~Node() = default;

absl::StatusOr<std::unique_ptr<Node>> Node::Start(const NodeOptions& options, InitialState initial, StableStore* store,
                                                  Transport* transport, StateMachine* state_machine, const Clock* clock,
                                                  std::function<void(absl::Status)> on_fatal) {
  if (const absl::Status status = options.core.Validate(); !status.ok()) return status;
  if (options.tick <= absl::ZeroDuration()) return absl::InvalidArgumentError("tick: must be positive");
  if (options.mailbox_max == 0 || options.mailbox_bytes_max == 0) {
    return absl::InvalidArgumentError("mailbox_max, mailbox_bytes_max: must be positive");
  }
  if (options.apply_batch_entries_max == 0) {
    return absl::InvalidArgumentError("apply_batch_entries_max: must be positive");
  }
  return std::make_unique<ThreadedNode>(options, std::move(initial), store, transport, state_machine, clock,
                                        std::move(on_fatal));
}

}  // namespace keel::raft
