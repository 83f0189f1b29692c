#include "server/member/start/rollback_keeper.h"

#include <algorithm>
#include "absl/time/clock.h"
#include "base/log.h"
#include "server/cluster/joining/layout.h"
#include "server/member/start/rollback_rules.h"
#include "server/recipes/holders/queue_locks.h"
#include "server/store/apply/migration_state.h"
#include "server/store/apply/rollback.h"
#include "server/upkeep/archive/file_facts.h"

namespace keel::server {
namespace {

constexpr absl::Duration kRollbackPoll = absl::Milliseconds(20);
constexpr absl::Duration kGracePoll = absl::Milliseconds(500);
constexpr int kTimeoutsToExpectRollback = 10;
// This is the default TTL of a session in etcd's client and in the library. The other protocols have shorter ones.
constexpr absl::Duration kDefaultGraceMin = absl::Seconds(60);
// One lock with a TTL of days must not stop all the others for so long.
constexpr absl::Duration kDefaultGraceMax = absl::Minutes(10);
// A lease that holds no known lock counts as a session up to this TTL. Longer ones mostly let data expire.
constexpr absl::Duration kIdleSessionTtlMax = absl::Minutes(3);
// At this rate revisions stay below 10^14 until 2056. Clients in Lua print larger numbers inexactly.
constexpr absl::Time kRevisionEpoch = absl::FromUnixSeconds(1'735'689'600);
constexpr absl::Duration kTimePerRevision = absl::Microseconds(10);
// An archive shows a rollback only by its skip. The side that was given up may have gone a little further than is
// known.
constexpr int64_t kSkipMin = 2 * archive::kSkippedRevisionsMin;
constexpr int64_t kSkipWithoutClock = 1'000'000'000;

// Only the clock also passes the revisions of a cluster that was restored from the same backup before.
int64_t UnusedRevision(int64_t current) {
  const int64_t by_clock = (absl::Now() - kRevisionEpoch) / kTimePerRevision;
  if (by_clock + archive::kClockSkewMax / kTimePerRevision < current) return current + kSkipWithoutClock;
  return std::max(by_clock, current + kSkipMin);
}

// The locks and sessions that are left are the only evidence that lost ones had longer TTLs than the default.
absl::Duration DefaultGrace(const storage::StateStore& state, const absl::StatusOr<absl::Duration>& ttl) {
  if (!ttl.ok()) {
    KEEL_LOG_WARN("cannot read the TTLs of the locks, so the longest grace applies",
                  {{"error", ttl.status().ToString()}});
    return kDefaultGraceMax;
  }
  absl::Duration longest = *ttl;
  for (const storage::LeaseRecord& lease : state.Leases()) {
    if (absl::Seconds(lease.granted_ttl) <= kIdleSessionTtlMax)
      longest = std::max(longest, absl::Seconds(lease.granted_ttl));
  }
  if (longest > kDefaultGraceMax) {
    KEEL_LOG_WARN("a lock has a longer TTL than the grace; stop its clients that cannot reach this cluster",
                  {{"ttl", absl::FormatDuration(longest)}, {"lock-grace", absl::FormatDuration(kDefaultGraceMax)}});
  }
  return std::clamp(longest, kDefaultGraceMin, kDefaultGraceMax);
}

}  // namespace

RollbackKeeper::RollbackKeeper(std::optional<absl::Duration> grace, JoinFile* file)
    : grace_(grace),
      file_(*file),
      gate_([](std::string_view key, int64_t lease) { return LockNameOf(key, lease).has_value(); }),
      owes_(file->record().has_owed_rollback()) {
  gate_.set_is_due(owes_);
}

void RollbackKeeper::Start(const Member* member, Store* store, LockSources layers, uint64_t starts) {
  member_ = member;
  store_ = store;
  layers_ = std::move(layers);
  starts_ = starts;
  index_at_start_ = LayoutOf(*member->state).rollback().index();
  if (grace_.has_value() && *grace_ < kDefaultGraceMin) {
    KEEL_LOG_WARN(
        "--lock-grace is shorter than a default session, so a restore can give a lock two holders; remove the flag "
        "unless all TTLs are that short",
        {{"lock-grace", absl::FormatDuration(*grace_)}});
  }
  job_.Start();
}

void RollbackKeeper::ExpectNone(uint64_t announcer) {
  absl::MutexLock lock(&mu_);
  if (announcer != 0 && announcer == announcer_) expected_until_ = absl::InfinitePast();
}

void RollbackKeeper::Expect(uint64_t announcer) {
  absl::MutexLock lock(&mu_);
  announcer_ = announcer == announcer_ || member_->clock->Now() >= expected_until_ ? announcer : 0;
  expected_after_ = LayoutOf(*member_->state).rollback().index();
  expected_until_ = member_->clock->Now() + kTimeoutsToExpectRollback * member_->limits.election_timeout;
  gate_.set_is_due(true);
  job_.Wake();
}

absl::Duration RollbackKeeper::Step() {
  if (owes_ && member_->HasCaughtUp() && Settle(file_.record().owed_rollback())) {
    owes_ = false;
    // If this write fails, the next start only checks again.
    file_.Update([](joining::Record& record) { record.clear_owed_rollback(); }).IgnoreError();
  }
  const joining::Rollback last = LayoutOf(*member_->state).rollback();
  TimeGrace(last);
  absl::MutexLock lock(&mu_);
  gate_.set_is_due(owes_ || (last.index() <= expected_after_ && member_->clock->Now() < expected_until_));
  return gate_.is_due() ? kRollbackPoll : kGracePoll;
}

// Returns true once nothing is left to do.
bool RollbackKeeper::Settle(const joining::OwedRollback& owed) {
  const storage::StateStore& state = *member_->state;
  const uint64_t applied = state.applied().index;  // It is read first, so that apply notices a rollback in between.
  const joining::Rollback last = LayoutOf(state).rollback();
  // A migration has served no client, and must keep the revisions of its source.
  if (IsMigrating(MigrationOf(state)) || IsRollbackDone(owed, first_proposal_, last, state.current_revision().value()))
    return true;
  const std::vector<storage::MemberRecord> members = state.members();
  const auto own = std::ranges::find(members, member_->member_id, &storage::MemberRecord::id);
  if (own == members.end() || own->directory.starts < starts_) return false;  // Its version is not recorded yet.
  if (const auto older = std::ranges::find_if(members, IgnoresRollbacks); older != members.end()) {
    // With --join, an empty member may be about to replace it.
    const absl::Time now = member_->clock->Now();
    held_back_at_ = std::min(held_back_at_, now);
    if (owed.id() != 0 && now < held_back_at_ + kTimeoutsToExpectRollback / 2 * member_->limits.election_timeout)
      return false;
    KEEL_LOG_WARN(
        "an older version keeps the cluster from ending its sessions and advancing its revision; restart "
        "the clients that hold locks or watches",
        {{"member", older->name}});
    return true;
  }
  if (!proposal_.expired()) return false;
  joining::LayoutChange change;
  joining::Rollback& rollback = *change.mutable_rollback();
  rollback.set_id(owed.id());
  rollback.set_is_unasked(owed.is_unasked());
  rollback.set_index(applied);
  if (!proposed_grace_.has_value()) proposed_grace_ = DefaultGrace(state, LongestLockTtl(*store_, layers_));
  rollback.set_grace_millis(absl::ToInt64Milliseconds(*proposed_grace_));
  if (owed.advances_revision())
    rollback.set_revision(UnusedRevision(std::max(state.current_revision().value(), owed.used_revision())));
  if (!first_proposal_.has_value()) first_proposal_ = rollback;
  Propose(change);
  return false;
}

// Each member counts from when it has seen the rollback, so the first one to finish is never early.
void RollbackKeeper::TimeGrace(const joining::Rollback& last) {
  if (last.grace_millis() == 0) return;
  if (timed_index_ != last.index()) {
    absl::Duration grace = absl::Milliseconds(last.grace_millis());
    // A flag that is left over from an earlier incident must not shorten what another member has asked for.
    if (last.index() == index_at_start_) grace = std::min(grace, grace_.value_or(grace));
    timed_index_ = last.index();
    grace_end_ = member_->clock->Now() + grace;
    KEEL_LOG_INFO("a restore or recovery has ended all sessions; new locks wait until former holders must know",
                  {{"lock-grace", absl::FormatDuration(grace)}, {"revision", last.revision()}});
  }
  if (member_->clock->Now() < grace_end_ || !proposal_.expired()) return;
  joining::LayoutChange change;
  change.set_grace_ends(last.index());
  Propose(change);
}

void RollbackKeeper::Propose(const joining::LayoutChange& change) {
  const auto pending = std::make_shared<bool>();
  proposal_ = pending;
  store_->Propose(Caller::Internal(), LayoutCommand(change), [pending](const absl::StatusOr<ApplyResult>&) {});
}

}  // namespace keel::server
