#include "records/release/pacing.h"

#include <map>
#include <set>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"

namespace keel::release {
namespace {

// Returns whether the instances can all change at once to what is due in `after`.
bool FitsOneWave(const Fleet& fleet, const Fleet& after, const Rollout& rollout, bool may_all_restart) {
  std::set<std::string> interrupted;
  for (const Instance& instance : fleet.instances) {
    if ((may_all_restart || instance.report.restarts) && fleet.IsServing(instance) &&
        instance.report.running != after.DueAt(instance) && fleet.DueAt(instance) != after.DueAt(instance))
      interrupted.insert(instance.report.instance);
  }
  return fleet.CountNames() == 1 || std::ssize(interrupted) <= fleet.Allowance(rollout);
}

absl::Status StageInTheWay(const StoredConfig& stored) {
  return absl::FailedPreconditionError(
      absl::StrCat("replacing the present stage would interrupt too many instances together; nothing was done. "
                   "'keelctl config abort ",
                   stored.prefix, "' takes it back in waves, and --now changes all instances at once"));
}

absl::Status CheckCanBegin(const StoredConfig& stored, Fleet fleet, const Rollout& rollout,
                           const records::StageSelector& start) {
  const records::StageSelector first{rollout.first_percent, rollout.first_labels, stored.prefix};
  fleet.selector = start;
  fleet.staged_id = rollout.staged_id;
  const std::string fault = first != start && start.kept_percent == 0 && fleet.CountNames(first) == 0
                                ? "no instance that reports is among " + AudienceText(first)
                                : NextStep(rollout, fleet, {}).rollout.reason;
  if (fault.empty()) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(fault, "; nothing was done. 'keelctl config status ", stored.prefix,
                                                    "' lists the instances, and --now ignores them"));
}

absl::StatusOr<Proposal> Paced(const StoredConfig& stored, const Fleet& fleet, Proposal proposal, const Pace& pace) {
  const Fleet after{.selector = proposal.selector.value_or(records::StageSelector()),
                    .released_id = fleet.released_id,
                    .staged_id = records::IdOfFiles(WithChanges(stored.files, proposal.changes))};
  Rollout rollout{.terms = pace.terms,
                  .released_id = after.released_id,
                  .staged_id = after.staged_id,
                  .instances = fleet.CountNames()};
  // Only keelctl of 0.4 and later says that it restarts its program. A rollout assumes it of all instances.
  const bool may_all_restart = pace.is_automatic || stored.rollout.has_value();
  const bool can_drop_stage = FitsOneWave(fleet, {.released_id = fleet.released_id}, rollout, may_all_restart);
  if (after.staged_id == after.released_id) {
    if (can_drop_stage) return proposal;
    if (proposal.schemas.has_value() && *proposal.schemas != stored.schemas.value_or(Files()))
      return StageInTheWay(stored);
    rollout = stored.rollout.value_or(rollout);
    rollout.goal = Rollout::Goal::kReturn;
    rollout.terms = pace.terms;
    return Proposal{.rollout = rollout};
  }
  const bool has_same_files = after.staged_id == fleet.staged_id;
  if (has_same_files && stored.rollout.has_value() && stored.rollout->goal == Rollout::Goal::kReturn)
    return absl::FailedPreconditionError(RolloutText(*stored.rollout) +
                                         "; nothing was done. Wait for the end, or overrule it with --now");
  if (!pace.is_automatic && FitsOneWave(fleet, after, rollout, may_all_restart)) return proposal;

  if (proposal.is_rollback) rollout.goal = Rollout::Goal::kRollBack;
  if (proposal.selector.has_value() && !pace.is_automatic) rollout.goal = Rollout::Goal::kStage;
  const bool is_untried = rollout.goal == Rollout::Goal::kRelease && !has_same_files && !pace.is_automatic;
  rollout.terms.first_healthy_for = is_untried ? pace.trial : absl::ZeroDuration();
  records::StageSelector first = after.selector;
  records::StageSelector start{0, first.labels, stored.prefix};
  const bool widens = fleet.selector.labels == first.labels && fleet.selector.kept_percent == 0 &&
                      fleet.selector.percent <= first.percent;
  if (has_same_files && (widens || rollout.goal != Rollout::Goal::kStage)) {
    start = fleet.selector;
    if (!widens) first = start;
    if (stored.rollout.has_value() && stored.rollout->goal != Rollout::Goal::kRollBack) {
      rollout.selected = stored.rollout->selected;
      rollout.counted_at = stored.rollout->counted_at;
    }
  } else if (!can_drop_stage) {
    return StageInTheWay(stored);
  }
  rollout.first_percent = first.percent;
  rollout.first_labels = first.labels;
  if (absl::Status status = CheckCanBegin(stored, fleet, rollout, start); !status.ok()) return status;
  proposal.selector = start;
  proposal.rollout = rollout;
  return proposal;
}

}  // namespace

absl::StatusOr<Proposal> ReadAndPace(const Commit& commit, const StoredConfig& stored, const Proposal& proposal,
                                     const Pace& pace, std::set<std::string>* warnings) {
  const absl::StatusOr<std::vector<Instance>> instances = ReadInstances(commit, stored.prefix);
  if (absl::IsPermissionDenied(instances.status()) && !pace.is_automatic) {
    warnings->insert(absl::StrCat("all instances change at once; ", instances.status().message()));
    return proposal;
  }
  KEEL_RETURN_IF_ERROR(instances.status());
  const Fleet fleet = FleetOf(stored, *instances);
  const int64_t wave = fleet.WaveSize({.terms = pace.terms});
  std::map<std::string, int64_t> counts;
  for (const Instance& instance : fleet.instances) {
    if (++counts[instance.report.instance] > wave)
      warnings->insert(absl::StrCat("several instances report as ", instance.report.instance,
                                    " and change together; give each its own --instance"));
  }
  return Paced(stored, fleet, proposal, pace);
}

}  // namespace keel::release
