#include "server/store/space_alarm.h"

#include <algorithm>
#include <limits>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/log.h"
#include "server/store/apply/alarm_board.h"
#include "server/store/apply/request_check.h"

namespace keel::server {
namespace {

int64_t LowWater(int64_t quota_bytes) {
  if (quota_bytes <= 0) return std::numeric_limits<int64_t>::max();  // The disk is the limit.
  return QuotaLimit(quota_bytes) / 10 * 9;
}

int64_t CostOf(const command::Command& command) {
  using command::Command;
  switch (command.body_case()) {
    case Command::kPut:
      return server::QuotaCost(command.put());
    case Command::kTxn:
      return server::QuotaCost(command.txn());
    case Command::kLeaseGrant:
      return server::QuotaCost(command.lease_grant());
    case Command::kFamily:
      return command.family().stored_bytes();
    default:
      return 0;
  }
}

}  // namespace

SpaceAlarm::SpaceAlarm(const Options& options, const Clock* clock, const storage::StateStore* store, Proposer* proposer)
    : options_(options),
      low_water_bytes_(LowWater(options.quota_bytes)),
      clock_(*clock),
      store_(*store),
      proposer_(*proposer),
      any_stood_(!store->alarms().empty()) {}

void SpaceAlarm::Raise(absl::AnyInvocable<void()> refuse) {
  // A write of the past that did not fit then; whether there is room now is not known yet.
  if (!refuse && !options_.has_caught_up()) return;
  // The leader would take an observer's alarm back, and the voters would refuse writes until then, again and again.
  if (std::ranges::count(store_.membership().observers, options_.member_id) > 0) {
    if (refuse) refuse();
    return;
  }
  if (!Activate(std::move(refuse))) return;
  KEEL_LOG_WARN("database space exceeded, raising the NOSPACE alarm",
                {{"quota-bytes", QuotaLimit(options_.quota_bytes)}});
}

bool SpaceAlarm::Activate(absl::AnyInvocable<void()> refuse) {
  bool stands;
  {
    absl::MutexLock lock(&proposed_->mu);
    stands = IsRaised();
    if (!stands) {
      if (refuse) proposed_->refusals.push_back(std::move(refuse));
      if (std::exchange(proposed_->raising, true)) return false;
    }
  }
  if (stands) {
    if (refuse) refuse();
    return false;
  }
  Propose(etcdserverpb::AlarmRequest::ACTIVATE, options_.member_id, [proposed = proposed_] {
    std::vector<absl::AnyInvocable<void()>> refusals;
    {
      absl::MutexLock lock(&proposed->mu);
      proposed->raising = false;
      refusals.swap(proposed->refusals);
    }
    for (absl::AnyInvocable<void()>& refusal : refusals) refusal();
  });
  return true;
}

bool SpaceAlarm::Deactivate(uint64_t member_id) {
  {
    absl::MutexLock lock(&proposed_->mu);
    if (proposed_->raising || std::exchange(proposed_->disarming, true)) return false;
  }
  Propose(etcdserverpb::AlarmRequest::DEACTIVATE, member_id, [proposed = proposed_] {
    absl::MutexLock lock(&proposed->mu);
    proposed->disarming = false;
  });
  return true;
}

void SpaceAlarm::Poll() {
  any_stood_.store(!store_.alarms().empty(), std::memory_order_relaxed);
  const DiskState disk = options_.disk();
  // Without a state this member could not see its alarm, and would never take it back.
  if (!store_.bootstrapped() || !options_.has_caught_up()) return;
  if (any_stood_.load(std::memory_order_relaxed)) {
    if (const std::optional<std::vector<uint64_t>> spared = options_.spared()) DisarmOthers(*spared);
  }
  if (disk == DiskState::kLowAndNeeded && Activate(nullptr)) {
    KEEL_LOG_WARN("little room is left on the disk, and on too many others; raising the NOSPACE alarm");
  }
  // While its disk is low this member may not hear of what it proposes.
  if (disk != DiskState::kHasRoom) return;
  if (store_.AlarmRaisedBy(options_.member_id, etcdserverpb::NOSPACE) != storage::RaisedBy::kMember) return;
  if (!FitsQuota() || !Deactivate(options_.member_id)) return;
  KEEL_LOG_INFO("there is room again, disarming the space alarm", {{"low-water-bytes", low_water_bytes_}});
}

void SpaceAlarm::DisarmOthers(const std::vector<uint64_t>& spared) {
  const std::vector<uint64_t> removed = store_.removed_members();
  for (const etcdserverpb::AlarmMember& alarm : store_.alarms()) {
    const uint64_t member = alarm.memberid();
    if (alarm.alarm() != etcdserverpb::NOSPACE) continue;
    const bool is_removed = std::binary_search(removed.begin(), removed.end(), member);
    // The quota is a matter of all members, whoever raised the alarm about it.
    const bool is_spared = std::find(spared.begin(), spared.end(), member) != spared.end() && FitsQuota() &&
                           store_.AlarmRaisedBy(member, etcdserverpb::NOSPACE) == storage::RaisedBy::kMember;
    if ((!is_removed && !is_spared) || !Deactivate(member)) continue;
    KEEL_LOG_INFO("disarming the space alarm of a member that the cluster goes on without",
                  {{"alarm-member", absl::StrCat(absl::Hex(member))}});
  }
}

bool SpaceAlarm::FitsQuota() const { return store_.sizes().in_use_bytes < low_water_bytes_; }

absl::Status SpaceAlarm::Refusal(const command::Command& command) const {
  if (!any_stood_.load(std::memory_order_relaxed)) return absl::OkStatus();
  const int64_t cost = CostOf(command);
  if (cost == 0) return absl::OkStatus();
  AlarmBoard alarms;
  alarms.Reset(store_.alarms());
  return alarms.Gate(cost);
}

bool SpaceAlarm::IsRaised() const {
  return store_.AlarmRaisedBy(options_.member_id, etcdserverpb::NOSPACE).has_value();
}

void SpaceAlarm::Propose(etcdserverpb::AlarmRequest::AlarmAction action, uint64_t member_id,
                         absl::AnyInvocable<void()> ended) {
  command::Command command;
  command.set_internal(true);
  etcdserverpb::AlarmRequest* alarm = command.mutable_alarm();
  alarm->set_action(action);
  alarm->set_memberid(member_id);
  alarm->set_alarm(etcdserverpb::NOSPACE);
  proposer_.Submit(std::move(command), clock_.Now() + options_.request_timeout,
                   [ended = std::move(ended)](const absl::StatusOr<ApplyResult>& /*result*/) mutable { ended(); });
}

}  // namespace keel::server
