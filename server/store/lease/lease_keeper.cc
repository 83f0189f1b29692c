#include "server/store/lease/lease_keeper.h"

#include <algorithm>
#include <atomic>
#include <cmath>
#include <deque>
#include <optional>
#include <utility>
#include <variant>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/container/flat_hash_map.h"
#include "absl/strings/str_cat.h"
#include "absl/synchronization/mutex.h"
#include "absl/types/span.h"
#include "base/check.h"
#include "base/errors.h"
#include "base/job.h"
#include "base/log.h"
#include "server/cluster/joining/layout.h"
#include "server/store/lease/lease_bar.h"
#include "server/store/lease/lease_call.h"
#include "server/store/lease/lease_table.h"
#include "server/store/lease/pending_ends.h"
#include "server/store/lease/renewal_quorum.h"

namespace keel::server {
namespace {

using Kind = LeaseCall::Kind;
using Route = LeaseCall::Route;
using Stage = LeaseCall::Stage;

constexpr absl::Duration kDeadlineTick = absl::Milliseconds(50);  // Between two looks for overdue calls.
constexpr absl::Duration kRetryPause = absl::Milliseconds(50);    // After a forward that failed.
constexpr size_t kForwardsMax = 16;                               // In flight.
constexpr size_t kRenewalsPerForwardMax = 1000;
constexpr size_t kCheckpointsPerEntryMax = 1000;

// Look-ups get only half of a limit, so that they cannot crowd out renewals.
size_t LimitFor(Kind kind, size_t limit) { return kind == Kind::kRenew ? limit : limit / 2; }

bool Applied(const absl::StatusOr<ApplyResult>& result) { return result.ok() && result->status.ok(); }

// Everything is decided by one job, which takes what has queued since it last looked: so renewals that arrive while
// a quorum is asked, or while the leader is, travel together the next time. What the decisions ask of others is done
// without the lock, as are completions.
class LeaseKeeperImpl final : public LeaseKeeper {
 public:
  LeaseKeeperImpl(const Options& options, raft::MemberId self, const Clock* clock, storage::StateStore* store)
      : options_(options),
        self_(self),
        clock_(clock),
        store_(store),
        memory_(self, clock, store),
        state_loaded_(clock->Now()),
        table_(options.checkpoint_interval) {}
  ~LeaseKeeperImpl() override { Stop(); }

  void Attach(raft::Node* node, Proposer* proposer, LeaseForwarder* forwarder) override {
    node_ = node;
    proposer_ = proposer;
    forwarder_ = forwarder;
    memory_.Attach(node);
  }

  void SetExpiryHook(ExpiryHook* hook) override { hook_ = hook; }

  void Start() override {
    KEEL_CHECK(node_ != nullptr) << "Start before Attach";
    job_.Start();
  }

  void Stop() override {
    {
      absl::MutexLock lock(&mutex_);
      stopping_ = true;
    }
    job_.Stop();
    Actions actions;
    {
      absl::MutexLock lock(&mutex_);
      const std::vector<LeaseCallPtr> open(open_.begin(), open_.end());
      for (const LeaseCallPtr& call : open) Finish(call, errors::kStopped(), &actions);
      queued_.clear();
      ending_.clear();
    }
    for (Action& action : actions) action();
  }

  int64_t minimum_ttl() const override {
    return static_cast<int64_t>(std::ceil(1.5 * absl::ToDoubleSeconds(options_.election_timeout)));
  }

  void Renew(storage::LeaseId id, absl::Time deadline,
             absl::AnyInvocable<void(absl::StatusOr<int64_t>)> done) override {
    Enter({NewCall(Kind::kRenew, Route::kAnywhere, id, deadline, TtlOnly(std::move(done)))});
  }

  void RenewAsLeader(std::vector<storage::LeaseId> ids, absl::Time deadline,
                     absl::AnyInvocable<void(absl::StatusOr<std::vector<int64_t>>)> done) override {
    if (ids.empty()) {
      done(std::vector<int64_t>());
      return;
    }
    // The batch is answered when its last renewal is, or with the first error.
    struct Batch {
      absl::Mutex mutex;
      std::vector<int64_t> ttls;
      size_t missing;
      absl::AnyInvocable<void(absl::StatusOr<std::vector<int64_t>>)> done;
    };
    auto batch = std::make_shared<Batch>();
    batch->ttls.resize(ids.size());
    batch->missing = ids.size();
    batch->done = std::move(done);
    std::vector<LeaseCallPtr> calls;
    calls.reserve(ids.size());
    for (size_t i = 0; i < ids.size(); ++i) {
      auto renewed = [batch, i](absl::StatusOr<LeaseTimeToLive> lease) {
        absl::AnyInvocable<void(absl::StatusOr<std::vector<int64_t>>)> answer;
        {
          absl::MutexLock lock(&batch->mutex);
          if (lease.ok()) batch->ttls[i] = lease->ttl;
          --batch->missing;
          if (batch->done && (batch->missing == 0 || !lease.ok())) answer = std::exchange(batch->done, nullptr);
        }
        if (!answer) return;
        if (lease.ok()) {
          answer(std::move(batch->ttls));
        } else {
          answer(lease.status());
        }
      };
      calls.push_back(NewCall(Kind::kRenew, Route::kThisMember, ids[i], deadline, std::move(renewed)));
    }
    Enter(calls);
  }

  void TimeToLive(storage::LeaseId id, absl::Time deadline,
                  absl::AnyInvocable<void(absl::StatusOr<LeaseTimeToLive>)> done) override {
    Enter({NewCall(Kind::kTimeToLive, Route::kAnywhere, id, deadline, std::move(done))});
  }
  void TimeToLiveAsLeader(storage::LeaseId id, absl::Time deadline,
                          absl::AnyInvocable<void(absl::StatusOr<LeaseTimeToLive>)> done) override {
    Enter({NewCall(Kind::kTimeToLive, Route::kThisMember, id, deadline, std::move(done))});
  }

  std::optional<LeaseTable::Facts> Find(storage::LeaseId id) const override {
    absl::MutexLock lock(&mutex_);
    return IsPromoted() ? table_.Find(id, clock_->Now()) : std::nullopt;
  }

  void NoteClient(storage::LeaseId id, const std::string& address) override { memory_.clients().Note(id, address); }

  void FindClients(const std::vector<storage::LeaseId>& ids, absl::AnyInvocable<void(LeaseAddresses)> done) override {
    memory_.clients().FindInCluster(ids, forwarder_, std::min(options_.election_timeout, absl::Seconds(1)), std::move(done));
  }

  absl::Status CheckExpiry() const override {
    absl::MutexLock lock(&mutex_);
    // A leader that has no table yet cannot tell that nothing is due.
    const absl::Time due = IsPromoted() ? std::max(table_.first_deadline(), progressed_at_) : progressed_at_;
    const absl::Duration late = clock_->Now() - due;
    if (!IsLeader() || late <= 2 * AttemptTimeout()) return absl::OkStatus();
    return absl::UnavailableError(absl::StrCat("the expiry of leases has been stuck for ", absl::ToInt64Seconds(late),
                                               " s; use `keelctl move-leader`, or restart this member"));
  }

  std::vector<storage::LeaseId> Leases() const override {
    {
      absl::MutexLock lock(&mutex_);
      if (IsPromoted()) return table_.ByDeadline();
    }
    std::vector<storage::LeaseId> ids;
    for (const storage::LeaseRecord& lease : store_->Leases()) ids.push_back(lease.id);
    return ids;
  }

  uint64_t renewals() const override { return renewals_.load(std::memory_order_relaxed); }

  RenewalMemory* renewal_memory() override { return &memory_; }

  void OnGranted(const storage::LeaseRecord& lease) override {
    memory_.OnGranted(lease);
    absl::MutexLock lock(&mutex_);
    if (promotion_changes_.has_value()) promotion_changes_->push_back(lease);
    if (IsPromoted()) table_.Grant(lease, clock_->Now());
  }

  void OnRevoked(storage::LeaseId id) override {
    Actions actions;
    {
      absl::MutexLock lock(&mutex_);
      if (promotion_changes_.has_value()) promotion_changes_->push_back(id);
      if (IsPromoted()) table_.Remove(id);
      AnswerEnded(id, &actions);
    }
    for (Action& action : actions) action();
  }

  void OnEndAppended(storage::LeaseId id, raft::Index index) override {
    if (leads_) pending_ends_.Add({.index = index, .id = id});
  }
  void OnEndOfKeyAppended(const std::string& key, raft::Index index) override {
    if (leads_) pending_ends_.Add({.index = index, .key = key});
  }

  // A member that installs a snapshot does not lead; the next promotion reads the new state.
  void OnStateReplaced() override {
    absl::MutexLock lock(&mutex_);
    state_loaded_ = clock_->Now();
    promoted_epoch_ = 0;
    job_.Wake();
  }

  void OnLeadership(raft::Role role, raft::Term term, raft::MemberId leader) override {
    absl::MutexLock lock(&mutex_);
    if (role == role_ && term == term_ && leader == leader_) return;
    role_ = role;
    term_ = term;
    leader_ = leader;
    ++epoch_;
    leads_ = IsLeader();
    progressed_at_ = clock_->Now();
    job_.Wake();
  }

 private:
  using Action = absl::AnyInvocable<void()>;
  using Actions = std::vector<Action>;
  using LeaseChange = std::variant<storage::LeaseRecord, storage::LeaseId>;
  // By lease: their order goes into the log.
  using ClearingCalls = absl::btree_map<storage::LeaseId, std::vector<LeaseCallPtr>>;
  struct BySerial {
    bool operator()(const LeaseCallPtr& a, const LeaseCallPtr& b) const { return a->serial < b->serial; }
  };

  static LeaseCall::Done TtlOnly(absl::AnyInvocable<void(absl::StatusOr<int64_t>)> done) {
    return [done = std::move(done)](absl::StatusOr<LeaseTimeToLive> answer) mutable {
      if (answer.ok()) {
        done(answer->ttl);
      } else {
        done(answer.status());
      }
    };
  }

  static LeaseCallPtr NewCall(Kind kind, Route route, storage::LeaseId id, absl::Time deadline, LeaseCall::Done done) {
    auto call = std::make_shared<LeaseCall>();
    call->kind = kind;
    call->route = route;
    call->id = id;
    call->deadline = deadline;
    call->done = std::move(done);
    return call;
  }

  // Queues the calls under one lock, so that a forwarded batch takes one round to a quorum.
  void Enter(absl::Span<const LeaseCallPtr> calls) {
    absl::Status refusal;
    {
      absl::MutexLock lock(&mutex_);
      if (stopping_) {
        refusal = errors::kStopped();
      } else if (open_.size() + calls.size() > LimitFor(calls.front()->kind, options_.calls_max)) {
        refusal = errors::kTooManyRequests();
      } else {
        const absl::Time now = clock_->Now();
        for (const LeaseCallPtr& call : calls) Enqueue(call, now);
        if (calls.size() > 1 && IsPromoted()) LetSlowCallsGiveWay(calls, now);
        return;
      }
    }
    for (const LeaseCallPtr& call : calls) call->done(refusal);
  }

  void Enqueue(const LeaseCallPtr& call, absl::Time now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    call->serial = next_serial_++;
    call->arrived = now;
    open_.insert(open_.end(), call);
    earliest_deadline_ = std::min(earliest_deadline_, call->deadline);
    queued_.push_back(call);
    job_.Wake();
  }

  // Returns whether an entry that is not applied here yet could change the answer. REQUIRES: IsPromoted().
  bool MustCatchUp(const LeaseCall& call) const ABSL_SHARED_LOCKS_REQUIRED(mutex_) {
    if (call.has_caught_up) return false;
    if (call.kind == Kind::kTimeToLive) return true;
    const std::optional<LeaseTable::Facts> facts = table_.Find(call.id, call.arrived);
    return !facts.has_value() || facts->remaining == absl::ZeroDuration() || pending_ends_.Contains(call.id);
  }

  // A peer's batch has one answer, for which the renewals that need nothing applied must not wait.
  void LetSlowCallsGiveWay(absl::Span<const LeaseCallPtr> batch, absl::Time now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    pending_ends_.Update(node_->applied());
    std::vector<LeaseCall*> slow;
    for (const LeaseCallPtr& call : batch) {
      if (MustCatchUp(*call) || table_.Find(call->id, now).value_or(LeaseTable::Facts()).checkpoint != 0) slow.push_back(call.get());
    }
    if (slow.size() == batch.size()) return;
    for (LeaseCall* const call : slow) {
      call->gives_way = true;
      call->deadline = std::min(call->deadline, now + kDeadlineTick);
      earliest_deadline_ = std::min(earliest_deadline_, call->deadline);
    }
  }

  // A forwarded call or a proposal that has no answer after this time is given up.
  absl::Duration AttemptTimeout() const { return std::max(absl::Seconds(5), 2 * options_.election_timeout); }

  bool IsLeader() const ABSL_SHARED_LOCKS_REQUIRED(mutex_) { return role_ == raft::Role::kLeader; }
  bool IsPromoted() const ABSL_SHARED_LOCKS_REQUIRED(mutex_) { return IsLeader() && promoted_epoch_ == epoch_; }

  // Ends the call; its completion runs with the actions.
  void Finish(const LeaseCallPtr& call, absl::StatusOr<LeaseTimeToLive> answer, Actions* actions)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    if (call->stage == Stage::kDone) return;
    call->stage = Stage::kDone;
    open_.erase(call);
    actions->push_back(
        [done = std::move(call->done), answer = std::move(answer)]() mutable { done(std::move(answer)); });
  }

  void Requeue(const LeaseCallPtr& call, absl::Time not_before) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    if (call->stage == Stage::kDone) return;
    call->stage = Stage::kQueued;
    call->not_before = not_before;
    queued_.push_back(call);
  }

  // --- The worker.

  absl::Duration Step() {
    if (Turn()) Promote();
    absl::MutexLock lock(&mutex_);
    return NextLook();
  }

  // False: stopping.
  bool Turn() {
    Actions actions;
    {
      absl::MutexLock lock(&mutex_);
      if (stopping_) return false;
      Work(&actions);
    }
    for (Action& action : actions) action();
    return true;
  }

  absl::Duration NextLook() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    absl::Duration check = IsLeader() ? options_.check_interval : absl::InfiniteDuration();
    if (IsPromoted() && !expiring_) {
      const absl::Time due = expire_at_once_ ? expiries_not_before_ : std::max(expiries_not_before_, next_check_);
      check = std::min(check, due - clock_->Now());
    }
    return open_.empty() && confirmed_ == nullptr ? check : std::min(check, kDeadlineTick);
  }

  void Work(Actions* actions) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    const absl::Time now = clock_->Now();
    if (seen_epoch_ != epoch_) FollowLeadership(now);
    // A leader that was paused together with its quorum is still in office afterwards.
    if (IsPromoted() && now - worked_at_ > options_.election_timeout) {
      table_.Postpone(worked_at_, node_->outages().Since(worked_at_, now), now);
    }
    worked_at_ = now;
    if (IsLeader()) pending_ends_.Update(node_->applied());
    if (earliest_deadline_ <= now) EndOverdue(now, actions);
    if (confirmed_ != nullptr && IsPromoted()) ServeConfirmed(now, actions);
    RouteQueued(now, actions);
    if (IsPromoted()) {
      if (now >= next_announcement_) {
        next_announcement_ = now + options_.check_interval;
        actions->push_back([this] { quorum_->AnnounceHorizon(); });
      }
      if (after_fence_ != nullptr) actions->push_back(std::exchange(after_fence_, nullptr));
      if (!expiring_ && hook_ != nullptr) {
        actions->push_back([this, now] { SubmitAll(hook_->BetweenExpiries(now)); });
      }
      ProposeExpiries(now, actions);
      ProposeCheckpoints(now, actions);
    }
  }

  // Who leads has changed: what was asked of the former leader, this member perhaps, is asked again.
  void FollowLeadership(absl::Time now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    seen_epoch_ = epoch_;
    confirming_ = nullptr;
    confirmed_ = nullptr;
    forwards_ = 0;
    expiring_ = false;
    after_fence_ = nullptr;
    expire_at_once_ = false;
    expiries_not_before_ = now;
    next_check_ = next_announcement_ = now;
    surveying_ = false;
    ending_.clear();
    if (!IsPromoted()) table_.Clear();
    queued_.clear();
    for (const LeaseCallPtr& call : open_) Requeue(call, absl::InfinitePast());
  }

  void EndOverdue(absl::Time now, Actions* actions) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    earliest_deadline_ = absl::InfiniteFuture();
    std::vector<LeaseCallPtr> overdue;
    for (const LeaseCallPtr& call : open_) {
      if (call->deadline <= now) {
        overdue.push_back(call);
      } else {
        earliest_deadline_ = std::min(earliest_deadline_, call->deadline);
      }
    }
    for (const LeaseCallPtr& call : overdue) {
      call->gives_way ? Finish(call, LeaseTimeToLive{.ttl = kLeaseIsEnding}, actions) : Finish(call, WhyLate(*call), actions);
    }
  }

  absl::Status WhyLate(const LeaseCall& call) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    if (IsLeader()) {
      const bool unconfirmed = call.stage == Stage::kConfirming || call.stage == Stage::kCatchingUp || call.stage == Stage::kQueued;
      return unconfirmed ? errors::kLeadershipUnconfirmed() : errors::kTimedOut();
    }
    if (leader_ == raft::kNobody) return errors::kNoLeader();
    return errors::kTimedOut();
  }

  // Sends what is queued on its way: to a quorum when this member leads, else to the leader.
  void RouteQueued(absl::Time now, Actions* actions) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    if (IsLeader()) {
      if (confirming_ != nullptr || confirmed_ != nullptr) return;
      if (IsPromoted()) SetAsideSlowCalls(now, actions);
      if (!queued_.empty() || !IsPromoted()) Confirm(now, actions);
      return;
    }
    std::deque<LeaseCallPtr> later;
    // What the leader will hardly answer at once travels apart, within the limit of the look-ups.
    std::vector<LeaseCallPtr> quick;
    std::vector<LeaseCallPtr> slow;
    const auto flush = [&](std::vector<LeaseCallPtr>& renewals) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
      if (!renewals.empty()) Forward(std::exchange(renewals, {}), now, actions);
    };
    for (LeaseCallPtr& call : queued_) {
      if (call->stage != Stage::kQueued) continue;
      const bool is_slow = call->kind == Kind::kTimeToLive || call->was_put_off || !store_->Lease(call->id).has_value();
      if (call->route == Route::kThisMember) {
        Finish(call, errors::kLeaseLeaderElsewhere(), actions);
      } else if (leader_ == raft::kNobody || leader_ == self_ || call->not_before > now ||
                 forwards_ >= LimitFor(is_slow ? Kind::kTimeToLive : Kind::kRenew, kForwardsMax)) {
        later.push_back(std::move(call));
      } else if (call->kind == Kind::kTimeToLive) {
        Forward({std::move(call)}, now, actions);
      } else {
        std::vector<LeaseCallPtr>& renewals = is_slow ? slow : quick;
        renewals.push_back(std::move(call));
        if (renewals.size() == kRenewalsPerForwardMax) flush(renewals);
      }
    }
    flush(quick);
    flush(slow);
    queued_ = std::move(later);
  }

  // Leaves in the queue only the renewals that the table can answer. The other calls return after a read index.
  void SetAsideSlowCalls(absl::Time now, Actions* actions) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    std::vector<LeaseCallPtr> slow;
    absl::Time deadline = now;
    for (const LeaseCallPtr& call : queued_) {
      if (call->stage != Stage::kQueued) continue;
      if (MustCatchUp(*call)) {
        call->stage = Stage::kCatchingUp;
        deadline = std::max(deadline, call->deadline);
        slow.push_back(call);
      } else if (call->kind == Kind::kTimeToLive) {
        Finish(call, LookUp(call->id, now), actions);
      }
    }
    std::erase_if(queued_, [](const LeaseCallPtr& call) { return call->stage != Stage::kQueued; });
    if (slow.empty()) return;
    auto caught_up = [this, epoch = epoch_, slow = std::move(slow)](const absl::Status& status, raft::Index /*at*/) {
      absl::MutexLock lock(&mutex_);
      if (epoch != epoch_) return;
      for (const LeaseCallPtr& call : slow) {
        call->has_caught_up = status.ok();
        call->arrived = clock_->Now();  // Leases may have expired meanwhile.
        Requeue(call, absl::InfinitePast());
      }
      if (status.ok()) job_.Wake();
    };
    actions->push_back([this, deadline, caught_up = std::move(caught_up)]() mutable { node_->ReadIndex(deadline, std::move(caught_up)); });
  }

  void Confirm(absl::Time now, Actions* actions) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    confirming_ = std::make_shared<LeaseCallGroup>();
    confirming_->epoch = epoch_;
    confirming_->started = confirming_->arrived = now;
    confirming_->raft_time = node_->raft_time();
    confirming_->records = IsPromoted();
    absl::Time deadline = now + options_.election_timeout;
    std::vector<storage::LeaseId> renewed;
    for (LeaseCallPtr& call : queued_) {
      if (call->stage != Stage::kQueued) continue;
      call->stage = Stage::kConfirming;
      confirming_->arrived = std::min(confirming_->arrived, call->arrived);
      deadline = std::max(deadline, call->deadline);
      if (call->kind == Kind::kRenew && confirming_->records) renewed.push_back(call->id);
      confirming_->calls.push_back(std::move(call));
    }
    queued_.clear();
    actions->push_back([this, deadline, group = confirming_, renewed = std::move(renewed)] {
      const auto confirmed = [this, group](const absl::Status& status, raft::Index /*at*/) {
        OnConfirmed(group, status);
      };
      if (renewed.empty()) return node_->ReadIndex(deadline, confirmed);
      // The round that records the renewals also confirms the leadership (Thesis §6.4).
      quorum_->Record(renewed, [this, deadline, confirmed](RenewalQuorum::Outcome outcome) {
        switch (outcome) {
          case RenewalQuorum::Outcome::kConfirmed:
            return confirmed(absl::OkStatus(), {});
          case RenewalQuorum::Outcome::kRecorded:
            return node_->ReadIndex(deadline, confirmed);
          case RenewalQuorum::Outcome::kFailed:
            return confirmed(errors::kLeaseLeaderElsewhere(), {});
        }
      });
    });
  }

  void OnConfirmed(const LeaseCallGroupPtr& group, const absl::Status& status) {
    absl::MutexLock lock(&mutex_);
    if (group != confirming_) return;  // Leadership has changed meanwhile, and with it the way of these calls.
    confirming_ = nullptr;
    if (status.ok()) {
      confirmed_ = group;
      job_.Wake();
      return;
    }
    // Tried again at the next tick, each call until its own deadline.
    for (const LeaseCallPtr& call : group->calls) Requeue(call, absl::InfinitePast());
  }

  // A confirmed leader's table: the leases of the state, which now holds all that former leaders have committed.
  void Promote() {
    uint64_t epoch = 0;
    raft::Term term;
    absl::Time state_loaded;
    {
      absl::MutexLock lock(&mutex_);
      if (confirmed_ == nullptr || confirmed_->epoch != epoch_ || !IsLeader() || IsPromoted()) return;
      epoch = epoch_;
      term = term_;
      state_loaded = state_loaded_;
    }
    if (!std::exchange(surveying_, true)) {
      quorum_ = std::make_shared<RenewalQuorum>(RenewalQuorum::Parts{clock_, node_, store_, forwarder_, &memory_}, term,
                                                state_loaded, options_.election_timeout);
    }
    const std::optional<RenewalSurvey> survey = quorum_->PollSurvey([this] { job_.Wake(); });
    if (!survey.has_value()) return;
    surveying_ = false;
    {
      absl::MutexLock lock(&mutex_);
      promotion_changes_.emplace();
    }
    // The lock is not held while the leases are read and sorted; what changes meanwhile is made up for.
    const absl::Time now = clock_->Now();
    LeaseTable table(options_.checkpoint_interval);
    const std::vector<storage::LeaseRecord> leases = store_->Leases();
    for (const storage::LeaseRecord& lease : leases) {
      table.Inherit(lease, now, options_.election_timeout, survey->LastRequest(lease));
    }
    const auto find = [this](storage::LeaseId id) {
      absl::MutexLock lock(&mutex_);
      return table_.Find(id, clock_->Now());
    };
    if (hook_ != nullptr) hook_->OnLeading(leases, find, now);
    absl::MutexLock lock(&mutex_);
    const std::vector<LeaseChange> changes = *std::exchange(promotion_changes_, std::nullopt);
    const absl::Time later = clock_->Now();
    job_.Wake();
    if (epoch != epoch_) return;
    for (const LeaseChange& change : changes) {
      if (const auto* granted = std::get_if<storage::LeaseRecord>(&change)) {
        table.Grant(*granted, later);
      } else {
        table.Remove(std::get<storage::LeaseId>(change));
      }
    }
    table_.Swap(&table);
    promoted_epoch_ = epoch;
    KEEL_LOG_INFO("keeping leases",
                  {{"member", absl::StrCat(absl::Hex(self_.value()))}, {"term", term_}, {"leases", table_.size()}});
  }

  // A quorum has said that this member led at some moment since the group set out, thus after its renewals had arrived.
  // A successor, if there is one by now, knows of the renewals. So they hold, counted from the request, however long
  // the answer took.
  //
  // A leader whose Raft has lost time since the group set out (a stopped process, a disk that hangs) may have been
  // deposed long ago without knowing. It asks again, for clients that count the TTL from the answer.
  void ServeConfirmed(absl::Time now, Actions* actions) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    const LeaseCallGroupPtr group = std::exchange(confirmed_, nullptr);
    const absl::Duration took = now - group->started;
    const absl::Duration lost = took - (node_->raft_time() - group->raft_time);
    if (took > options_.election_timeout && lost > options_.election_timeout / 4) {
      for (const LeaseCallPtr& call : group->calls) Requeue(call, absl::InfinitePast());
      return;
    }
    ClearingCalls to_clear;
    const uint64_t rollback_index = LayoutOf(*store_).rollback().index();
    std::vector<storage::LeaseId> slow;  // Recorded again, so that a successor counts from the answer too.
    actions->reserve(actions->size() + group->calls.size());
    for (const LeaseCallPtr& call : group->calls) table_.Prefetch(call->id);
    for (const LeaseCallPtr& call : group->calls) {
      if (call->stage == Stage::kDone) continue;
      if (call->kind == Kind::kTimeToLive) {
        Finish(call, LookUp(call->id, now), actions);
      } else if (IsGrantedBefore(call->id, rollback_index)) {
        Finish(call, LeaseTimeToLive{.ttl = 0}, actions);
      } else if (!group->records) {
        Requeue(call, absl::InfinitePast());
      } else {
        if (took > LeaseTable::kAnswerTime) slow.push_back(call->id);
        ServeRenewal(call, now, now - group->arrived, &to_clear, actions);
      }
    }
    if (!slow.empty()) actions->push_back([this, slow = std::move(slow)] { quorum_->Record(slow, [](auto) {}); });
    if (!to_clear.empty()) ClearCheckpoints(std::move(to_clear), now, actions);
  }

  bool IsGrantedBefore(storage::LeaseId id, uint64_t index) const {
    const std::optional<storage::LeaseRecord> lease = index == 0 ? std::nullopt : store_->Lease(id);
    return lease.has_value() && lease->grant_index < index;
  }

  LeaseTimeToLive LookUp(storage::LeaseId id, absl::Time now) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    const std::optional<LeaseTable::Facts> facts = table_.Find(id, now);
    if (!facts.has_value()) return {};
    return {.ttl = std::min(absl::ToInt64Seconds(facts->remaining), facts->granted_ttl),
            .granted_ttl = facts->granted_ttl};
  }

  void ServeRenewal(const LeaseCallPtr& call, absl::Time now, absl::Duration waited, ClearingCalls* to_clear,
                    Actions* actions) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    // The state knows of a revocation a moment before the table does.
    const std::optional<storage::LeaseRecord> lease = store_->Lease(call->id);
    if (!lease.has_value() || IsBarred(*lease)) return Finish(call, LeaseTimeToLive{.ttl = 0}, actions);
    int64_t ttl = 0;
    switch (table_.Renew(call->id, now, waited, &ttl)) {
      case LeaseTable::Renewal::kRenewed:
        renewals_.fetch_add(1, std::memory_order_relaxed);
        Finish(call, LeaseTimeToLive{.ttl = ttl}, actions);
        break;
      case LeaseTable::Renewal::kCheckpointed:
        renewals_.fetch_add(1, std::memory_order_relaxed);
        call->stage = Stage::kClearing;
        (*to_clear)[call->id].push_back(call);
        break;
      case LeaseTable::Renewal::kExpired:
        expire_at_once_ = true;
        if (call->route == Route::kThisMember) {
          Finish(call, LeaseTimeToLive{.ttl = kLeaseIsEnding}, actions);
          break;
        }
        call->stage = Stage::kEnding;
        ending_[call->id].push_back(call);
        break;
      case LeaseTable::Renewal::kUnknown:
        Finish(call, LeaseTimeToLive{.ttl = 0}, actions);
        break;
    }
  }

  // The holder may rely on the full TTL only when a successor would grant it, too.
  void ClearCheckpoints(ClearingCalls calls, absl::Time now, Actions* actions) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    struct Cleared {
      storage::LeaseId id;
      LeaseTable::Facts facts;
    };
    command::Command command;
    command::LeaseCheckpoint* checkpoint = command.mutable_lease_checkpoint();
    checkpoint->set_term(term_.value());
    std::vector<Cleared> cleared;
    auto group = std::make_shared<LeaseCallGroup>();
    group->epoch = epoch_;
    for (auto& [id, renewals] : calls) {
      checkpoint->add_leases()->set_id(id.value());
      cleared.push_back({.id = id, .facts = *table_.Find(id, now)});
      for (LeaseCallPtr& call : renewals) group->calls.push_back(std::move(call));
    }
    auto done = [this, group, cleared = std::move(cleared)](const absl::StatusOr<ApplyResult>& result) {
      Actions answers;
      {
        absl::MutexLock lock(&mutex_);
        if (group->epoch != epoch_ || !IsPromoted()) return;  // They are on another way already, or will be.
        for (const Cleared& lease : cleared) {
          if (Applied(result)) table_.CheckpointCleared(lease.id, lease.facts.grant_index, lease.facts.checkpoint);
        }
        for (const LeaseCallPtr& call : group->calls) {
          if (call->stage != Stage::kClearing) continue;
          if (!Applied(result)) {
            call->arrived = clock_->Now();  // It has been renewed once; leases may have expired since.
            Requeue(call, absl::InfinitePast());
            continue;
          }
          const std::optional<LeaseTable::Facts> facts = table_.Find(call->id, clock_->Now());
          Finish(call, LeaseTimeToLive{.ttl = facts.has_value() ? facts->granted_ttl : 0}, &answers);
        }
      }
      for (Action& answer : answers) answer();
    };
    Propose(std::move(command), now, std::move(done), actions);
  }

  // However many are due at once, they take turns with everybody else's writes: one entry of few at a time, and a pause
  // after it for as long as it took.
  //
  // A lease that was alive when the first of the calls that wait for a quorum arrived is left alone: one of them
  // may be its renewal.
  void ProposeExpiries(absl::Time now, Actions* actions) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    if (expiring_ || now < expiries_not_before_ || (now < next_check_ && !expire_at_once_)) return;
    expire_at_once_ = false;
    next_check_ = now + options_.check_interval;
    const absl::Time decided_until = confirming_ == nullptr ? now : confirming_->arrived;
    std::vector<LeaseTable::Expired> expired = table_.FindExpired(decided_until, options_.expiries_per_entry_max);
    if (expired.empty()) return;
    expiring_ = true;
    command::Command command;
    command::LeaseExpire* expire = command.mutable_lease_expire();
    expire->set_term(term_.value());
    for (const LeaseTable::Expired& lease : expired) {
      command::LeaseExpire::Item* item = expire->add_leases();
      item->set_id(lease.id.value());
      item->set_grant_index(lease.grant_index);
    }
    auto done = [this, epoch = epoch_, now, expired](const absl::StatusOr<ApplyResult>& result) {
      Actions answers;
      {
        absl::MutexLock lock(&mutex_);
        if (epoch != epoch_ || !IsPromoted()) return;
        expiring_ = false;
        const absl::Time ended = clock_->Now();
        if (result.ok()) progressed_at_ = ended;  // A migration or an alarm refuses expiries on purpose.
        if (Applied(result)) {
          expiries_not_before_ = ended + std::min(ended - now, options_.check_interval);
          // OnRevoked() has removed them; whatever of them is left here does not exist.
          for (const LeaseTable::Expired& lease : expired) {
            const std::optional<LeaseTable::Facts> facts = table_.Find(lease.id, ended);
            if (!facts.has_value() || facts->grant_index != lease.grant_index) continue;
            table_.Remove(lease.id);
            AnswerEnded(lease.id, &answers);
          }
          // There may be more than fitted into one entry.
          expire_at_once_ = true;
          job_.Wake();
        }
      }
      for (Action& answer : answers) answer();
    };
    actions->push_back([this, epoch = epoch_, now, expired = std::move(expired), command = std::move(command),
                        done = std::move(done)]() mutable {
      SubmitExpiry(hook_ != nullptr ? hook_->BeforeExpiry(expired, now) : std::vector<command::Command>(),
                   std::move(command), epoch, now, std::move(done));
    });
  }

  // `prelude` must be applied before `expiry`. Unlike an expiry, those commands carry no term, and a deposed leader's
  // would be forwarded and applied. So an empty expiry of the same term goes first, as a fence: once it is applied, no
  // other leader can have renewed the leases before the decision, and their holders know that they must register again.
  void SubmitExpiry(std::vector<command::Command> prelude, command::Command expiry, uint64_t epoch, absl::Time now,
                    Proposer::Done done) {
    const absl::Time deadline = now + AttemptTimeout();
    if (prelude.empty()) return proposer_->Submit(std::move(expiry), deadline, std::move(done));
    command::Command fence;
    fence.mutable_lease_expire()->set_term(expiry.lease_expire().term());
    auto fenced = [this, epoch, deadline, prelude = std::move(prelude), expiry = std::move(expiry),
                   done = std::move(done)](absl::StatusOr<ApplyResult> result) mutable {
      if (!Applied(result)) return done(std::move(result));
      absl::MutexLock lock(&mutex_);
      if (epoch != epoch_) return;
      after_fence_ = [this, deadline, prelude = std::move(prelude), expiry = std::move(expiry),
                      done = std::move(done)]() mutable {
        SubmitAll(std::move(prelude));
        proposer_->Submit(std::move(expiry), deadline, std::move(done));
      };
      job_.Wake();
    };
    proposer_->Submit(std::move(fence), deadline, std::move(fenced));
  }

  // These are the hook's commands. One that fails, for example under the NOSPACE alarm, does not hold up the expiry.
  void SubmitAll(std::vector<command::Command> commands) {
    for (command::Command& command : commands) {
      proposer_->Submit(std::move(command), clock_->Now() + AttemptTimeout(), [](absl::StatusOr<ApplyResult> result) {
        if (Applied(result)) return;
        KEEL_LOG_WARN("a command of the mass-expiry guard failed",
                      {{"error", result.ok() ? result->status : result.status()}});
      });
    }
  }

  void AnswerEnded(storage::LeaseId id, Actions* actions) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    auto it = ending_.find(id);
    if (it == ending_.end()) return;
    for (const LeaseCallPtr& call : it->second) {
      if (call->stage == Stage::kEnding) Finish(call, LeaseTimeToLive{.ttl = 0}, actions);
    }
    ending_.erase(it);
  }

  // Lost ones are not repeated: the lease then only lives longer under a successor.
  void ProposeCheckpoints(absl::Time now, Actions* actions) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    const std::vector<LeaseTable::Checkpoint> due = table_.TakeCheckpoints(now, kCheckpointsPerEntryMax);
    if (due.empty()) return;
    if (due.size() == kCheckpointsPerEntryMax) job_.Wake();
    command::Command command;
    command::LeaseCheckpoint* checkpoint = command.mutable_lease_checkpoint();
    checkpoint->set_term(term_.value());
    for (const LeaseTable::Checkpoint& lease : due) {
      command::LeaseCheckpoint::Item* item = checkpoint->add_leases();
      item->set_id(lease.id.value());
      item->set_remaining_ttl(lease.remaining_ttl);
      item->set_grant_index(lease.grant_index);
    }
    Propose(
        std::move(command), now, [](const absl::StatusOr<ApplyResult>& /*result*/) {}, actions);
  }

  // All proposals are submitted by the worker, in the order of the decisions, so that the log has them in this order.
  void Propose(command::Command command, absl::Time now, Proposer::Done done, Actions* actions) {
    actions->push_back([this, now, command = std::move(command), done = std::move(done)]() mutable {
      proposer_->Submit(std::move(command), now + AttemptTimeout(), std::move(done));
    });
  }

  // --- Not the leader.

  // All of one kind; look-ups travel alone.
  void Forward(std::vector<LeaseCallPtr> calls, absl::Time now, Actions* actions)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    ++forwards_;
    auto group = std::make_shared<LeaseCallGroup>();
    group->epoch = epoch_;
    group->started = now;
    absl::Time deadline = now;
    std::vector<storage::LeaseId> ids;
    ids.reserve(calls.size());
    for (const LeaseCallPtr& call : calls) {
      call->stage = Stage::kForwarding;
      deadline = std::max(deadline, call->deadline);
      ids.push_back(call->id);
    }
    deadline = std::min(deadline, now + AttemptTimeout());
    const Kind kind = calls.front()->kind;
    group->calls = std::move(calls);
    actions->push_back([this, leader = leader_, kind, ids = std::move(ids), deadline, group]() mutable {
      if (kind == Kind::kTimeToLive) {
        forwarder_->TimeToLive(leader, ids.front(), deadline, [this, group](absl::StatusOr<LeaseTimeToLive> answer) {
          if (answer.ok()) {
            OnForwarded(group, std::vector<LeaseTimeToLive>{*answer});
          } else {
            OnForwarded(group, answer.status());
          }
        });
      } else {
        forwarder_->Renew(leader, std::move(ids), deadline, [this, group](absl::StatusOr<std::vector<int64_t>> ttls) {
          if (!ttls.ok()) {
            OnForwarded(group, ttls.status());
            return;
          }
          std::vector<LeaseTimeToLive> answers;
          answers.reserve(ttls->size());
          for (int64_t ttl : *ttls) answers.push_back({.ttl = ttl});
          OnForwarded(group, std::move(answers));
        });
      }
    });
  }

  void OnForwarded(const LeaseCallGroupPtr& group, absl::StatusOr<std::vector<LeaseTimeToLive>> answers) {
    Actions actions;
    {
      absl::MutexLock lock(&mutex_);
      job_.Wake();
      if (group->epoch == seen_epoch_) {
        --forwards_;
        const bool usable = answers.ok() && answers->size() == group->calls.size();
        const absl::Time next = clock_->Now() + kRetryPause;
        for (size_t i = 0; i < group->calls.size(); ++i) {
          const LeaseCallPtr& call = group->calls[i];
          if (call->stage != Stage::kForwarding) continue;
          if (!usable || (call->kind == Kind::kRenew && (*answers)[i].ttl == kLeaseIsEnding)) {
            call->was_put_off |= usable;
            Requeue(call, next);
          } else {
            Finish(call, (*answers)[i], &actions);
          }
        }
      }
    }
    for (Action& action : actions) action();
  }

  const Options options_;
  const raft::MemberId self_;
  const Clock* const clock_;
  storage::StateStore* const store_;
  raft::Node* node_ = nullptr;
  Proposer* proposer_ = nullptr;
  LeaseForwarder* forwarder_ = nullptr;
  RenewalMemory memory_;
  // It gets the entries of this member's own terms. Those of earlier terms are applied before the promotion.
  PendingEnds pending_ends_{store_};
  std::atomic<bool> leads_ = false;

  // The worker's.
  std::shared_ptr<RenewalQuorum> quorum_;  // Of the last term in which this member led.
  ExpiryHook* hook_ = nullptr;             // Called without the lock.
  bool surveying_ = false;
  absl::Time worked_at_;  // The time of the last Work().
  absl::Time next_announcement_ = absl::InfinitePast();

  // A leaf: nothing of other rooms but the clock, Raft's times and the look-up of one lease is called under it.
  mutable absl::Mutex mutex_;
  bool stopping_ ABSL_GUARDED_BY(mutex_) = false;
  absl::Time state_loaded_ ABSL_GUARDED_BY(mutex_);  // From the disk or from a snapshot.

  // Who leads. The epoch counts the changes; what was begun in another one is void.
  raft::Role role_ ABSL_GUARDED_BY(mutex_) = raft::Role::kFollower;
  raft::Term term_ ABSL_GUARDED_BY(mutex_);
  raft::MemberId leader_ ABSL_GUARDED_BY(mutex_) = raft::kNobody;
  uint64_t epoch_ ABSL_GUARDED_BY(mutex_) = 1;
  uint64_t seen_epoch_ ABSL_GUARDED_BY(mutex_) = 1;  // By the worker.

  // Calls: all, those to be sent on their way, and those that wait for the end of their lease.
  absl::btree_set<LeaseCallPtr, BySerial> open_ ABSL_GUARDED_BY(mutex_);
  uint64_t next_serial_ ABSL_GUARDED_BY(mutex_) = 0;
  absl::Time earliest_deadline_ ABSL_GUARDED_BY(mutex_) = absl::InfiniteFuture();  // No open call's is earlier.
  std::deque<LeaseCallPtr> queued_ ABSL_GUARDED_BY(mutex_);
  absl::flat_hash_map<storage::LeaseId, std::vector<LeaseCallPtr>> ending_ ABSL_GUARDED_BY(mutex_);
  LeaseCallGroupPtr confirming_ ABSL_GUARDED_BY(mutex_);  // A quorum is being asked.
  LeaseCallGroupPtr confirmed_ ABSL_GUARDED_BY(mutex_);   // It has said yes; to be served.
  size_t forwards_ ABSL_GUARDED_BY(mutex_) = 0;           // In flight to this leader.

  // Leader only: valid in `promoted_epoch_`.
  LeaseTable table_ ABSL_GUARDED_BY(mutex_);
  uint64_t promoted_epoch_ ABSL_GUARDED_BY(mutex_) = 0;
  // Set while the worker builds the table: what has been applied since it began.
  std::optional<std::vector<LeaseChange>> promotion_changes_ ABSL_GUARDED_BY(mutex_);
  Action after_fence_ ABSL_GUARDED_BY(mutex_);           // The rest of an expiry; see SubmitExpiry().
  bool expiring_ ABSL_GUARDED_BY(mutex_) = false;        // An expiry is on its way.
  bool expire_at_once_ ABSL_GUARDED_BY(mutex_) = false;  // Do not wait for the next check.
  absl::Time expiries_not_before_ ABSL_GUARDED_BY(mutex_) = absl::InfinitePast();
  absl::Time next_check_ ABSL_GUARDED_BY(mutex_) = absl::InfinitePast();
  absl::Time progressed_at_ ABSL_GUARDED_BY(mutex_);  // The last change of leader, or the last expiry to reach apply.

  std::atomic<uint64_t> renewals_{0};

  Job job_{"leases", [this] { return Step(); }, options_.scheduler};
};

}  // namespace

std::unique_ptr<LeaseKeeper> LeaseKeeper::Create(const Options& options, raft::MemberId self, const Clock* clock,
                                                 storage::StateStore* store) {
  return std::make_unique<LeaseKeeperImpl>(options, self, clock, store);
}

}  // namespace keel::server
