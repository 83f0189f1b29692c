#include "raft/node.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <mutex>
#include <thread>
#include <utility>

#include "base/thread_name.h"
#include "raft/cpu_pressure.h"
#include "raft/deferral_schedule.h"
#include "raft/inline_write_policy.h"
#include "raft/log_writer.h"
#include "raft/node_base.h"
#include "raft/pace.h"
#include "raft/posted_turns.h"
#include "raft/worker.h"

namespace keel::raft {
namespace {

// A turn that finds more than this says that much is going on; so many turns in a row that find no more, that it is
// over. Slow to call it quiet: under load every turn of the raft thread that gathers more is worth two small ones.
constexpr size_t kQuietItemsMax = 2;
constexpr int kQuietTurns = 32;

// Under load, a longer job is left to the apply thread: peers' messages wait while their reader applies.
constexpr size_t kHelpedEntriesMax = 128;

// A producer's turn may close the proposal gate while the raft thread sleeps, and waking that thread to set its timer
// would cost what the producer's turn saves. So the raft thread looks at the gate this often.
constexpr absl::Duration kGateCheckInterval = absl::Milliseconds(5);
static_assert(kGateCheckInterval < ProposalGate::kHoldMax && kGateCheckInterval <= CommitDelay::kWaitMax);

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
        log_writer_(std::make_shared<LogWriter>(store, transport, &mailbox_, &failure_, &pace_, clock)),
        apply_loop_("apply", &pace_, [this](std::span<ApplyJob> jobs) { return ApplyAndReport(jobs); }),
        log_reader_("log-reader", &pace_, [this](std::span<FetchWork> jobs) {
          FetchAndReport(jobs.front());
          return 1;
        }) {
    raft_thread_ = std::thread([this] { Run(); });
  }

  ~ThreadedNode() override { Stop(); }

  void Stop() override {
    std::lock_guard<std::mutex> lock(stop_mu_);
    mailbox_.Close();
    if (raft_thread_.joinable()) raft_thread_.join();
    apply_loop_.Stop();
    posted_turns_->Close();
    log_writer_->Stop();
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
    absl::Time next_turn = next_tick;
    while (mailbox_.Wait(absl::ToChronoNanoseconds(next_turn - now))) {
      pace_.Follow();
      std::lock_guard<std::mutex> turn(turn_mu_);
      const TurnMark mark(this);
      now = clock_.Now();
      const bool ticks = now >= next_tick;
      if (ticks) {
        next_tick = NextTick(next_tick, now);
        MeasureLoad(now);
      }
      TakeTurn(now, ticks);
      next_turn = std::min({next_tick, driver_.gate_closed_until().value_or(next_tick), deferral_.turn_due()});
      if (may_gate_) next_turn = std::min(next_turn, now + kGateCheckInterval);
    }
    std::lock_guard<std::mutex> turn(turn_mu_);
    ended_ = true;
    LastTurn();
  }

  // REQUIRES: turn_mu_, on the raft thread.
  void MeasureLoad(absl::Time now) {
    const CoreStatus& status = driver_.status();
    const bool leads = status.role == Role::kLeader;
    const Index last = status.last.index;
    const Index before = std::exchange(last_at_tick_, last);
    deferral_.OnTick(leads && last > before ? last.value() - before.value() : 0);
    // With a processor to spare, overlapping rounds on several threads answer soonest. Without one, fewer rounds and
    // fewer hand-overs do.
    is_contended_ = pace_.busy() && (options_.is_cpu_contended ? options_.is_cpu_contended() : pressure_.IsHigh(now));
    if (driver_.delays_commits()) is_contended_ = true;  // The contention would return without the delay.
    may_gate_ = is_contended_ && leads && (last != before || driver_.delays_commits());
  }

  void OnArrival(ProducerThread producer) override {
    pace_.Follow();
    if (pace_.busy()) {
      if (!is_contended_ || TurnMark::HasAny()) return mailbox_.Wake();
      if (EventLoop* const loop = EventLoop::OfThisThread()) return posted_turns_->Request(loop, producer);
      if (producer == ProducerThread::kMustNotWait) return mailbox_.Wake();
    }
    TakeProducersTurn(producer);
  }

  void TakeProducersTurn(ProducerThread producer) {
    if (failure_.failed()) return mailbox_.Wake();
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
    driver_.GateProposals(may_gate_ && pace_.busy());
    driver_.DeferIdleFollowers(deferral_.OnTurn(
        now, {.last = driver_.status().last.index, .committed_everywhere = driver_.core().CommittedEverywhere()}));
    is_idle_ = options_.is_idle && options_.is_idle(now);
    driver_.SetIdle(is_idle_);
    const size_t items = CollectInputs();
    inline_writes_.OnTurn(inputs(), driver_.status(), now);
    quiet_turns_ = items > kQuietItemsMax ? 0 : std::min(quiet_turns_ + 1, kQuietTurns);
    pace_.Set(quiet_turns_ < kQuietTurns);
    Turn(now, ticks);
    // Under load, a turn for each proposal costs every member a message, a wake-up and a share of a sync. While the
    // log is being written, new entries could not be synced here anyway. A slow disk delays nothing, because the
    // message that commits the entries ends the deferral too; nor does a slow network, because the write ends it.
    const CoreStatus& status = driver_.status();
    const bool is_writing = pace_.busy() && driver_.is_appending() && status.commit < status.last.index;
    mailbox_.DeferProposals(is_writing || driver_.gate_closed_until().has_value(), driver_.missing_proposals());
  }

  // After a pause of the process what its peers say is news; how many ticks it missed is not.
  absl::Time NextTick(absl::Time last, absl::Time now) const {
    const absl::Time next = last + options_.tick;
    return next > now ? next : now + options_.tick;
  }

  // Asks the calling thread's event loop to run the log's queue after the current handler. REQUIRES: turn_mu_.
  bool ScheduleInlineWrite(const LogJob& job) {
    EventLoop* const loop = EventLoop::OfThisThread();
    if (loop == nullptr || done_by_ != DoneBy::kWhoBringsIt || pace_.busy()) return false;
    const InlineWritePolicy::MemberState member{
        .commit = driver_.status().commit, .last_write = log_writer_->last_step(), .is_idle = is_idle_};
    return inline_writes_.Allows(job, member) && loop->RunBlocking([writer = log_writer_] { writer->Help(); });
  }

  void QueueLogJob(LogJob job) override {
    const bool is_inline = ScheduleInlineWrite(job);
    log_writer_->Push(std::move(job), is_inline ? DoneBy::kWhoBringsIt : DoneBy::kItsThread);
    if (is_inline) done_by_ = DoneBy::kItsThread;  // Applying on this thread would delay the write.
  }
  void QueueApplyJob(ApplyJob job) override {
    const auto* work = std::get_if<ApplyWork>(&job);
    const bool is_short = work != nullptr && work->entries.size() <= kHelpedEntriesMax;
    const bool suits_load = !pace_.busy() || (is_contended_ && is_short);
    const bool helps = done_by_ == DoneBy::kWhoBringsIt && suits_load && IsQuick(job);
    apply_loop_.Push(std::move(job), helps ? DoneBy::kWhoBringsIt : DoneBy::kItsThread);
  }
  void QueueFetch(const FetchWork& work) override { log_reader_.Push(work); }

  const Clock& clock_;

  // Thread-safe.
  Pace pace_;                               // Set by turns.
  std::atomic<bool> is_contended_ = false;  // Set by ticks.
  const std::shared_ptr<PostedTurns> posted_turns_ = std::make_shared<PostedTurns>([this](ProducerThread producer) {
    if (mailbox_.pending()) TakeProducersTurn(producer);
  });
  const std::shared_ptr<LogWriter> log_writer_;  // Shared with an inline write, whose event loop may outlive the node.
  Worker<ApplyJob> apply_loop_;
  Worker<FetchWork> log_reader_;

  // The turn's: guarded by turn_mu_.
  std::mutex turn_mu_;
  int quiet_turns_ = kQuietTurns;
  DoneBy done_by_ = DoneBy::kItsThread;  // What may wait of what the turn brings.
  CpuPressure pressure_;
  DeferralSchedule deferral_;
  InlineWritePolicy inline_writes_;
  Index last_at_tick_;
  bool is_idle_ = false;
  bool may_gate_ = false;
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
