#include "server/cluster/proposer.h"

#include <array>
#include <atomic>
#include <map>
#include <string>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "absl/synchronization/mutex.h"
#include "base/errors.h"
#include "base/job.h"
#include "base/random.h"

namespace keel::server {
namespace {

// The limit on clients' requests must not keep a member from starting, or leases from expiring.
bool IsMembersOwn(const command::Command& command) {
  return command.has_member_attributes() || command.has_lease_expire() || command.has_lease_checkpoint() ||
         command.has_alarm();
}

// Waiting calls live in shards by request id, so that the RPC threads and the apply thread rarely meet. Deadlines are
// found by a scan of a shard whose earliest one has passed: calls nearly always end long before, so a heap would be
// full of the dead, while a scan happens about once per request timeout.
class ProposerImpl final : public Proposer {
 public:
  ProposerImpl(const Options& options, uint64_t member_id, const Clock* clock)
      : options_(options), clock_(clock), first_id_(FirstId(options, member_id)), next_id_(first_id_) {
    job_.Start(Job::kUntilWoken);
  }
  ~ProposerImpl() override { Stop(); }

  void Attach(raft::Node* node) override { node_.store(node, std::memory_order_release); }

  void Submit(command::Command command, absl::Time deadline, Done done) override {
    raft::Node* const node = node_.load(std::memory_order_acquire);
    // A node that starts applies what it has before anybody can be told of it.
    if (node == nullptr) return done(errors::kNotStarted());
    const uint64_t id = NextId();
    command.set_request_id(id);
    std::string bytes = command.SerializeAsString();
    if (bytes.size() > options_.request_bytes_max && !IsMembersOwn(command)) {
      done(errors::kRequestTooLarge());
      return;
    }
    if (options_.refusal(command).ok()) {
      return Propose(id, command.body_case(), std::move(bytes), deadline, std::move(done));
    }
    // The alarm may have been taken back, and this member has yet to hear of it.
    node->ReadIndex(deadline, [this, command = std::move(command), bytes = std::move(bytes), deadline,
                               done = std::move(done)](const absl::Status& up_to_date, raft::Index) mutable {
      absl::Status refusal = options_.refusal(command);
      if (up_to_date.ok() && !refusal.ok()) return done(std::move(refusal));
      Propose(command.request_id(), command.body_case(), std::move(bytes), deadline, std::move(done));
    });
  }

  absl::StatusOr<uint64_t> Await(absl::Time deadline, Done done) override {
    const uint64_t id = NextId();
    if (absl::Status status = Register(id, command::Command::BODY_NOT_SET, {}, deadline, &done); !status.ok()) {
      return status;
    }
    return id;
  }

  void Abandon(uint64_t request_id, const absl::Status& why) override {
    if (Done done = Take(request_id, why)) done(why);
  }

  bool IsWaiting(uint64_t request_id, const raft::Payload& payload) const override {
    if (!IsOurs(request_id)) return false;
    const Shard& shard = ShardOf(request_id);
    absl::MutexLock lock(&shard.mutex);
    const auto call = shard.calls.find(request_id);
    return call != shard.calls.end() && (call->second.payload.empty() || call->second.payload == payload);
  }

  void Complete(uint64_t request_id, ApplyResult result) override {
    if (!IsOurs(request_id)) return;
    if (Done done = Take(request_id, result.status)) done(std::move(result));
  }

  void OnLeadership(raft::Role /*role*/, raft::Term /*term*/, raft::MemberId leader) override {
    const absl::Time now = clock_->Now();
    absl::MutexLock lock(&leader_mutex_);
    if (leader == leader_) return;
    const raft::MemberId before = std::exchange(leader_, leader);
    if (leader == raft::kNobody) {
      leaderless_since_ = now;
      return;
    }
    if (leader_since_ != absl::InfinitePast()) {
      const Loss loss{.before = before == raft::kNobody ? leaderless_since_ : now,
                      .give_up_at = now + options_.election_timeout / 2};
      (loss_.give_up_at == absl::InfiniteFuture() ? loss_ : next_loss_) = loss;
    }
    leader_since_ = now;
  }

  void Stop() override {
    job_.Stop();
    for (Shard& shard : shards_) {
      std::map<uint64_t, Call> calls;  // Ordered, so that a simulation repeats itself.
      {
        absl::MutexLock lock(&shard.mutex);
        shard.closed = true;
        for (auto& [id, call] : shard.calls) calls.emplace(id, std::move(call));
        shard.calls.clear();
      }
      waiting_.fetch_sub(calls.size(), std::memory_order_relaxed);
      for (auto& [id, call] : calls) call.done(errors::kStopped());
    }
  }

  size_t waiting() const override { return waiting_.load(std::memory_order_relaxed); }
  Times* times() override { return &times_; }

 private:
  struct Call {
    command::Command::BodyCase kind = command::Command::BODY_NOT_SET;
    raft::Payload payload;  // It is empty after Await().
    absl::Time submitted;
    absl::Time deadline;
    Done done;
  };
  struct Shard {
    mutable absl::Mutex mutex;
    absl::flat_hash_map<uint64_t, Call> calls ABSL_GUARDED_BY(mutex);
    // No call's deadline is earlier.
    absl::Time earliest ABSL_GUARDED_BY(mutex) = absl::InfiniteFuture();
    bool closed ABSL_GUARDED_BY(mutex) = false;
  };
  // A leader that has been succeeded; see LostBefore().
  struct Loss {
    absl::Time before = absl::InfinitePast();  // What was submitted earlier went to it.
    absl::Time give_up_at = absl::InfiniteFuture();
  };
  static constexpr size_t kShards = 8;
  static constexpr uint64_t kIdStep = uint64_t{1} << 20;

  // The ids count in steps from a random number for this incarnation of the process. They may wrap around: what matters
  // is that nobody else counts there.
  static uint64_t FirstId(const Options& options, uint64_t member_id) {
    Random random((options.seed.has_value() ? *options.seed : Random::EntropySeed()) ^ member_id);
    return (random.Below(UINT64_MAX / kIdStep) * kIdStep) | 1;
  }
  // A process that is set back with its memory counts the same again, but its clock's nanoseconds differ.
  uint64_t NextId() {
    const auto nanos = static_cast<uint64_t>(absl::ToUnixNanos(clock_->Now()));
    return next_id_.fetch_add(kIdStep, std::memory_order_relaxed) + nanos % (kIdStep - 1);
  }
  bool IsOurs(uint64_t id) const { return id - first_id_ < next_id_.load(std::memory_order_relaxed) - first_id_; }

  Shard& ShardOf(uint64_t id) { return shards_[id / kIdStep % kShards]; }
  const Shard& ShardOf(uint64_t id) const { return shards_[id / kIdStep % kShards]; }

  void Propose(uint64_t id, command::Command::BodyCase kind, std::string bytes, absl::Time deadline, Done done) {
    raft::Payload payload(std::move(bytes));
    if (absl::Status status = Register(id, kind, payload, deadline, &done); !status.ok()) {
      done(std::move(status));
      return;
    }
    const absl::Status proposed = node_.load(std::memory_order_acquire)->Propose(std::move(payload), deadline);
    if (proposed.ok()) return;
    const absl::Status why = absl::IsUnavailable(proposed) ? errors::kStopped() : errors::kTooManyRequests();
    // Stop() or the timer may have answered meanwhile.
    if (Done refused = Take(id, why)) refused(why);
  }

  // Takes `*done` only when it returns OK.
  absl::Status Register(uint64_t id, command::Command::BodyCase kind, raft::Payload payload, absl::Time deadline,
                        Done* done) {
    if (waiting_.fetch_add(1) >= options_.waiting_max) {
      waiting_.fetch_sub(1, std::memory_order_relaxed);
      return errors::kTooManyRequests();
    }
    if (is_parked_.load() && is_parked_.exchange(false)) job_.Wake();
    const absl::Time now = clock_->Now();
    Shard& shard = ShardOf(id);
    absl::MutexLock lock(&shard.mutex);
    if (shard.closed) {
      waiting_.fetch_sub(1, std::memory_order_relaxed);
      return errors::kStopped();
    }
    shard.calls.emplace(id, Call{.kind = kind,
                                 .payload = std::move(payload),
                                 .submitted = now,
                                 .deadline = deadline,
                                 .done = std::move(*done)});
    shard.earliest = std::min(shard.earliest, deadline);
    return absl::OkStatus();
  }

  // Empty when nobody waits for it (any more). `result`: what the call is to be told.
  Done Take(uint64_t id, const absl::Status& result) {
    Shard& shard = ShardOf(id);
    Call call;
    {
      absl::MutexLock lock(&shard.mutex);
      auto it = shard.calls.find(id);
      if (it == shard.calls.end()) return nullptr;
      call = std::move(it->second);
      shard.calls.erase(it);
    }
    waiting_.fetch_sub(1, std::memory_order_relaxed);
    times_.at(call.kind)[result.ok()].Add(clock_->Now() - call.submitted);
    return std::move(call.done);
  }

  absl::Duration Step() {
    const absl::Time lost_before = LostBefore();
    for (Shard& shard : shards_) EndOverdue(&shard, lost_before);
    const uint64_t id = next_id_.load(std::memory_order_relaxed);
    if (std::exchange(seen_id_, id) != id) return options_.timer_tick;
    // Register() counts its call and then reads the flag, so one of the two sees the other.
    is_parked_.store(true);
    return waiting_.load() > 0 ? options_.timer_tick : Job::kUntilWoken;
  }

  // What was sent to a leader that has been succeeded is nearly always lost with it, and who waits for it should not
  // wait for the whole of its deadline: when the new leader has had its time to answer what it did get, those calls
  // end. Everything from before this was sent to such a leader; what came while there was none has waited for the new
  // one.
  absl::Time LostBefore() {
    absl::MutexLock lock(&leader_mutex_);
    if (clock_->Now() < loss_.give_up_at) return absl::InfinitePast();
    return std::exchange(loss_, std::exchange(next_loss_, {})).before;
  }

  void EndOverdue(Shard* shard, absl::Time lost_before) {
    const absl::Time now = clock_->Now();
    std::map<uint64_t, Call> overdue;  // In the order of their submission.
    {
      absl::MutexLock lock(&shard->mutex);
      if (shard->earliest > now && lost_before == absl::InfinitePast()) return;
      shard->earliest = absl::InfiniteFuture();
      for (auto it = shard->calls.begin(); it != shard->calls.end();) {
        auto call = it++;
        if (call->second.deadline <= now || call->second.submitted < lost_before) {
          overdue.emplace(call->first, std::move(call->second));
          shard->calls.erase(call);
        } else {
          shard->earliest = std::min(shard->earliest, call->second.deadline);
        }
      }
    }
    waiting_.fetch_sub(overdue.size(), std::memory_order_relaxed);
    for (auto& [id, call] : overdue) {
      times_.at(call.kind)[false].Add(now - call.submitted);
      call.done(call.deadline <= now ? WhyLate(call.submitted) : errors::kLeaderFailed());
    }
  }

  absl::Status WhyLate(absl::Time submitted) const {
    absl::MutexLock lock(&leader_mutex_);
    if (leader_ == raft::kNobody) {
      // There was nobody to propose to in all this time, or it went to the leader that was lost.
      return leaderless_since_ <= submitted ? absl::DeadlineExceededError("context deadline exceeded")
                                            : errors::kLeaderFailed();
    }
    // Sent around the time of a change of leaders: the one that took it failed before it was done with it.
    if (submitted < leader_since_ && submitted > leader_since_ - 2 * options_.election_timeout)
      return errors::kLeaderFailed();
    return errors::kTimedOut();
  }

  const Options options_;
  const Clock* const clock_;
  const uint64_t first_id_;
  std::atomic<raft::Node*> node_ = nullptr;

  std::atomic<uint64_t> next_id_;
  std::atomic<size_t> waiting_{0};
  std::array<Shard, kShards> shards_;
  Times times_;

  mutable absl::Mutex leader_mutex_;
  raft::MemberId leader_ ABSL_GUARDED_BY(leader_mutex_) = raft::kNobody;
  absl::Time leaderless_since_ ABSL_GUARDED_BY(leader_mutex_) = absl::InfinitePast();
  absl::Time leader_since_ ABSL_GUARDED_BY(leader_mutex_) = absl::InfinitePast();
  Loss loss_ ABSL_GUARDED_BY(leader_mutex_);
  // The newest since. In one place with it, leaders in short order would put off every end.
  Loss next_loss_ ABSL_GUARDED_BY(leader_mutex_);

  uint64_t seen_id_ = 0;                // The job's.
  std::atomic<bool> is_parked_ = true;  // The job may be waiting for the next call.
  Job job_{"proposals", [this] { return Step(); }, options_.scheduler};
};

}  // namespace

std::unique_ptr<Proposer> Proposer::Create(const Options& options, uint64_t member_id, const Clock* clock) {
  return std::make_unique<ProposerImpl>(options, member_id, clock);
}

}  // namespace keel::server
