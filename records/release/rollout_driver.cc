#include "records/release/rollout_driver.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"

namespace keel::release {
namespace {

// Time without an answer from the cluster proves neither health nor delay.
constexpr absl::Duration kCountedGapMax = absl::Seconds(1);

}  // namespace

absl::Status RolloutDriver::Look(absl::Time now) {
  const absl::Time before = std::exchange(looked_at_, absl::InfiniteFuture());
  const absl::Duration gap = std::clamp(now - before, absl::ZeroDuration(), kCountedGapMax);
  seen_.waited += gap;
  seen_.quiet += gap;
  KEEL_RETURN_IF_ERROR(Refresh());
  if (!stored_.rollout.has_value()) return absl::OkStatus();
  KEEL_ASSIGN_OR_RETURN(fleet_.instances, ReadInstances(commit_, prefix_));
  Roll roll;
  for (const Instance& instance : fleet_.instances) {
    if (instance.IsSelectedBy(fleet_.selector))
      roll[{instance.report.instance, instance.create_revision}] = instance.mod_revision;
  }
  for (const auto& [who, revision] : roll_) {
    if (!roll.contains(who)) seen_.departed = who.first;
  }
  // Any new report starts the time again, because the instance may have been unhealthy between two looks.
  if (std::exchange(roll_, roll) != roll) seen_.quiet = absl::ZeroDuration();
  looked_at_ = now;
  return absl::OkStatus();
}

absl::Status RolloutDriver::Act(absl::Time date) {
  if (!stored_.rollout.has_value())
    return stored_.rollout_revision == 0 ? absl::OkStatus()
                                         : commit_(PlanRolloutStep(stored_, std::nullopt, nullptr)).status();
  const Rollout present = *stored_.rollout;
  RolloutStep step = NextStep(present, fleet_, seen_);
  if (step.has_arrived && step.rollout.goal != Rollout::Goal::kStage) {
    const absl::StatusOr<Writes> writes = PlanEnd(step.rollout, date);
    if (writes.ok()) {
      const absl::Status written = Write(commit_, stored_, *writes).status();
      return absl::IsAborted(written) ? absl::OkStatus() : written;
    }
    const bool is_final = absl::IsDataLoss(writes.status()) || absl::IsFailedPrecondition(writes.status());
    if (!is_final || step.rollout.goal == Rollout::Goal::kReturn) return writes.status();
    step = {present, fleet_.selector};
    step.rollout.goal = Rollout::Goal::kReturn;
    step.rollout.reason = absl::StrCat("it cannot be promoted: ", writes.status().message());
  }
  const bool moves = step.selector != fleet_.selector;
  if (!moves && !step.has_arrived && step.rollout == present) return absl::OkStatus();
  KEEL_ASSIGN_OR_RETURN(Stage stage, StageOf(stored_));
  stage.selector = step.selector;
  return commit_(PlanRolloutStep(stored_, step.has_arrived ? std::nullopt : std::optional(step.rollout),
                                 moves ? &stage : nullptr))
      .status();
}

// The files may be large, so they are read again only after a change.
absl::Status RolloutDriver::Refresh() {
  if (stored_.revision != 0) {
    KEEL_ASSIGN_OR_RETURN(const records::TxnResult unchanged,
                          commit_(IfUnchanged(stored_, {records::Op::Get(HeadKey(prefix_))})));
    if (unchanged.succeeded) return absl::OkStatus();
  }
  KEEL_ASSIGN_OR_RETURN(StoredConfig stored, ReadStoredConfig(commit_, prefix_));
  if (stored.rollout_revision != stored_.rollout_revision) seen_ = {};
  stored_ = std::move(stored);
  fleet_ = FleetOf(stored_, {});
  return absl::OkStatus();
}

absl::StatusOr<Writes> RolloutDriver::PlanEnd(const Rollout& rollout, absl::Time date) const {
  KEEL_ASSIGN_OR_RETURN(const Proposal proposal, rollout.goal == Rollout::Goal::kReturn
                                                     ? ProposeAbort(stored_)
                                                     : ProposePromotion(commit_, stored_));
  return PlanWrites(stored_, proposal, {rollout.author, rollout.reason, date, rollout.request_bytes_max});
}

}  // namespace keel::release
