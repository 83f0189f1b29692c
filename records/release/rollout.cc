#include "records/release/rollout.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"

namespace keel::release {
namespace {

using records::StageSelector;
using Goal = Rollout::Goal;

constexpr double kHalfPosition = 100 / 0x1p33;  // Two different positions are at least twice as far apart.
constexpr absl::Duration kReturnPatienceMax = absl::Minutes(1);

// Moves a selector as far as one wave reaches.
class Wave {
 public:
  // The wave changes the files of at most `size` instances, of which at most `allowance` are serving.
  Wave(const Fleet& fleet, int64_t size, int64_t allowance) : fleet_(fleet), size_(size), allowance_(allowance) {}

  // These return true if the selector has reached its end.

  bool Widen(const Rollout& rollout) {
    const bool has_first_audience = rollout.first_percent < 100 || !rollout.first_labels.empty();
    if (has_first_audience && selector_.labels == rollout.first_labels && selector_.kept_percent == 0 &&
        selector_.percent < rollout.first_percent) {
      if (!Slide(&StageSelector::percent, rollout.first_percent) || !is_empty()) return false;
    }
    if (has_first_audience && rollout.goal == Goal::kStage) return true;
    if (!selector_.labels.empty()) {
      if (selector_.kept_percent == 0) {
        selector_.kept_percent = selector_.percent;
        selector_.kept_labels = selector_.labels;
      }
      // Only the instances that ignore the kept audience change here. They go back until their wave comes.
      if (!Slide(&StageSelector::percent, 0) || !is_empty()) return false;
      selector_.labels.clear();
    }
    if (rollout.goal != Goal::kRollBack && fleet_.CountNames(selector_) == 0) size_ = 1;
    // A release stops short of 100%, which would also select the readers without a name.
    double last = rollout.goal == Goal::kStage ? 100 : selector_.percent;
    for (const Instance& instance : fleet_.instances)
      last = std::max(last, records::PositionOf(selector_.seed, instance.report.instance) + kHalfPosition);
    return Slide(&StageSelector::percent, last);
  }

  bool Narrow() { return Slide(&StageSelector::percent, 0) && Slide(&StageSelector::kept_percent, 0); }

  bool is_empty() const { return taken_.instances == 0; }
  const StageSelector& selector() const { return selector_; }

 private:
  struct Cost {
    int64_t instances = 0;
    int64_t serving = 0;
  };

  bool Slide(double StageSelector::* share, double goal) {
    StageSelector end = selector_;
    end.*share = goal;
    const double direction = goal > selector_.*share ? 1 : -1;
    std::map<double, Cost> ahead;
    for (const Instance& instance : fleet_.instances) {
      if (instance.IsSelectedBy(selector_) == instance.IsSelectedBy(end)) continue;
      Cost& cost = ahead[direction * records::PositionOf(selector_.seed, instance.report.instance)];
      ++cost.instances;
      cost.serving += fleet_.IsServing(instance) ? 1 : 0;
    }
    for (const auto& [position, cost] : ahead) {
      const Cost sum{taken_.instances + cost.instances, taken_.serving + cost.serving};
      // Instances of one name cannot be told apart, so they may exceed a wave that has no others.
      const bool is_alone = is_empty() && allowance_ > 0;
      if (!is_alone && (sum.instances > size_ || sum.serving > allowance_)) return false;
      taken_ = sum;
      selector_.*share = std::max(direction * (position + kHalfPosition), 0.0);
    }
    selector_ = std::move(end);
    return true;
  }

  const Fleet& fleet_;
  int64_t size_;
  const int64_t allowance_;
  StageSelector selector_ = fleet_.selector;
  Cost taken_;
};

bool HasAccepted(const Fleet& fleet, const Instance& instance) {
  return instance.report.running == fleet.staged_id && !instance.report.changing;
}

// A rollback usually meets a fleet in trouble. It stops only if it fails a whole wave and serves nowhere, while all
// other instances serve.
std::string FaultOfRollback(const Rollout& rollout, const Fleet& fleet) {
  std::string fault;
  int64_t failed = 0;
  for (const Instance& instance : fleet.instances) {
    const records::ConfigReport& report = instance.report;
    if (!instance.IsSelectedBy(fleet.selector)) {
      if (!fleet.IsServing(instance)) return "";
    } else if (report.refused == fleet.staged_id || (HasAccepted(fleet, instance) && !report.healthy)) {
      ++failed;
      fault =
          absl::StrCat(report.instance, " fails with the earlier files, and --now would ignore that: ", report.reason);
    } else if (HasAccepted(fleet, instance)) {
      return "";
    }
  }
  return failed >= fleet.WaveSize(rollout) && fleet.CountNames(fleet.selector) < fleet.CountNames() ? fault : "";
}

// Returns why the stage must be taken back, or an empty text.
std::string FaultOf(const Rollout& rollout, const Fleet& fleet, const Observation& seen) {
  if (fleet.released_id != rollout.released_id || fleet.staged_id != rollout.staged_id)
    return "somebody has edited the keys meanwhile";
  if (rollout.goal == Goal::kRollBack) return FaultOfRollback(rollout, fleet);
  const std::string timeout = absl::FormatDuration(rollout.terms.timeout);
  for (const Instance& instance : fleet.instances) {
    if (!instance.IsSelectedBy(fleet.selector)) continue;
    const records::ConfigReport& report = instance.report;
    if (report.refused == fleet.staged_id) return absl::StrCat(report.instance, " refused it: ", report.reason);
    if (HasAccepted(fleet, instance)) {
      if (!report.healthy) return absl::StrCat(report.instance, " is unhealthy: ", report.reason);
    } else if (seen.waited >= rollout.terms.timeout) {
      return absl::StrCat(report.instance, " has not accepted it within ", timeout);
    }
  }
  if (fleet.CountNames(fleet.selector, rollout.counted_at) < rollout.selected)
    return seen.departed + " has ended or stopped reporting";
  if (fleet.instances.empty()) return "no instance reports any more";
  return seen.waited - seen.quiet > rollout.terms.timeout ? "the instances' reports still change after " + timeout : "";
}

// A release goes on once all its instances have accepted it and stayed healthy.
void Advance(const Fleet& fleet, const Observation& seen, RolloutStep* step) {
  const RolloutTerms& terms = step->rollout.terms;
  const bool is_late = seen.waited >= terms.timeout;
  if (fleet.CountNames(fleet.selector) == 1 && seen.quiet < terms.first_healthy_for) return;
  for (const Instance& instance : fleet.instances) {
    if (instance.IsSelectedBy(fleet.selector)) {
      if (!HasAccepted(fleet, instance) || seen.quiet < terms.healthy_for) return;
    } else if (!is_late && instance.report.running == fleet.staged_id && fleet.IsMoving(instance)) {
      return;  // If it were selected again now, its old report would pass for a new one.
    }
  }
  Wave wave(fleet, fleet.WaveSize(step->rollout), std::max<int64_t>(fleet.Allowance(step->rollout), is_late ? 1 : 0));
  step->has_arrived = wave.Widen(step->rollout) && wave.is_empty();
  step->selector = wave.selector();
}

// A return or a rollback only spares the instances that serve. It waits for no health.
void Retreat(const Fleet& fleet, const Observation& seen, RolloutStep* step) {
  const bool returns = step->rollout.goal == Goal::kReturn;
  const bool is_late = seen.waited >= std::min(step->rollout.terms.timeout, kReturnPatienceMax);
  bool has_serving = false;
  bool has_silent = false;
  for (const Instance& instance : fleet.instances) {
    if (!instance.IsSelectedBy(fleet.selector)) continue;
    has_serving |= fleet.IsServing(instance);
    has_silent |= fleet.IsMoving(instance) && !instance.report.changing;
  }
  // An instance that is restarting without saying so would seem to serve as soon as it is no longer selected.
  if (returns && has_serving && has_silent && !is_late) return;
  Wave wave(fleet, INT64_MAX, std::max<int64_t>(fleet.Allowance(step->rollout), is_late ? 1 : 0));
  step->has_arrived = returns ? wave.Narrow() : wave.Widen(step->rollout);
  step->selector = wave.selector();
}

}  // namespace

bool Fleet::IsMoving(const Instance& instance) const {
  const std::string& due = DueAt(instance);
  return instance.report.changing || (instance.report.running != due && instance.report.refused != due);
}

bool Fleet::IsServing(const Instance& instance) const {
  return instance.report.healthy && !instance.report.running.empty() && !IsMoving(instance);
}

uint32_t Fleet::CountNames(const StageSelector& audience, int64_t revision) const {
  std::set<std::string_view> names;
  for (const Instance& instance : instances) {
    if (instance.create_revision <= revision && instance.IsSelectedBy(audience)) names.insert(instance.report.instance);
  }
  return static_cast<uint32_t>(names.size());
}

int64_t Fleet::WaveSize(const Rollout& rollout) const {
  return std::max<int64_t>(
      static_cast<int64_t>(std::max(rollout.instances, CountNames()) * rollout.terms.wave_percent / 100), 1);
}

int64_t Fleet::Allowance(const Rollout& rollout) const {
  int64_t allowance = WaveSize(rollout) - std::max<int64_t>(int64_t{rollout.instances} - CountNames(), 0);
  bool is_any_moving = false;
  for (const Instance& instance : instances) {
    if (IsServing(instance)) continue;
    --allowance;
    is_any_moving |= IsMoving(instance);
  }
  return std::max<int64_t>(allowance, is_any_moving ? 0 : 1);
}

Fleet FleetOf(const StoredConfig& stored, std::vector<Instance> instances) {
  Fleet fleet{.instances = std::move(instances), .released_id = records::IdOfFiles(stored.files)};
  if (const absl::StatusOr<Stage> stage = StageOf(stored); stage.ok()) {
    fleet.selector = stage->selector;
    fleet.staged_id = records::IdOfFiles(WithChanges(stored.files, stage->changes));
  }
  return fleet;
}

RolloutStep NextStep(const Rollout& rollout, const Fleet& fleet, const Observation& seen) {
  RolloutStep step{rollout, fleet.selector};
  if (rollout.goal != Goal::kReturn) {
    step.rollout.reason = FaultOf(rollout, fleet, seen).substr(0, kRolloutReasonBytesMax);
    if (!step.rollout.reason.empty()) step.rollout.goal = Goal::kReturn;
  }
  if (step.rollout.goal == Goal::kReturn || step.rollout.goal == Goal::kRollBack) {
    Retreat(fleet, step.rollout.goal == rollout.goal ? seen : Observation(), &step);
    return step;
  }
  Advance(fleet, seen, &step);
  step.rollout.selected = fleet.CountNames(step.selector);
  if (step.selector != fleet.selector || step.rollout.selected != rollout.selected) {
    for (const Instance& instance : fleet.instances)
      step.rollout.counted_at = std::max(step.rollout.counted_at, instance.create_revision);
  }
  return step;
}

std::string ProgressText(const Fleet& fleet) {
  int selected = 0;
  int accepted = 0;
  for (const Instance& instance : fleet.instances) {
    if (!instance.IsSelectedBy(fleet.selector)) continue;
    ++selected;
    accepted += HasAccepted(fleet, instance) ? 1 : 0;
  }
  return absl::StrCat("accepted by ", accepted, " of ", selected, " selected instances");
}

}  // namespace keel::release
