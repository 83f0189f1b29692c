#include "records/release/stage_judge.h"

#include "absl/strings/str_cat.h"

namespace keel::release {

StageJudge::Ruling StageJudge::Judge(const std::vector<Instance>& instances, absl::Duration elapsed) {
  Roll roll;
  std::vector<std::string> pending;
  for (const Instance& instance : instances) {
    if (!instance.IsSelectedBy(terms_.selector)) continue;
    const records::ConfigReport& report = instance.report;
    roll[{report.instance, instance.create_revision}] = instance.mod_revision;
    if (report.refused == terms_.id)
      return {Decision::kAbort, absl::StrCat(report.instance, " refused it: ", report.reason)};
    if (report.running != terms_.id) {
      pending.push_back(report.instance);
    } else if (!report.healthy) {
      return {Decision::kAbort, absl::StrCat(report.instance, " is unhealthy: ", report.reason)};
    }
  }
  for (const auto& [who, revision] : roll_) {
    if (!roll.contains(who)) return {Decision::kAbort, who.first + " has ended or stopped reporting"};
  }
  if (roll.empty()) return {Decision::kAbort, "no instance that reports is among " + AudienceText(terms_.selector)};
  // Any new report starts the time again, because the instance may have been unhealthy between two looks.
  if (std::exchange(roll_, roll) != roll) changed_at_ = elapsed;

  const std::string timeout = absl::FormatDuration(terms_.timeout);
  if (!pending.empty() && elapsed >= terms_.timeout)
    return {Decision::kAbort, absl::StrCat(pending.front(), " has not accepted it within ", timeout)};
  if (changed_at_ > terms_.timeout) return {Decision::kAbort, "the instances' reports still change after " + timeout};
  const bool has_held = pending.empty() && elapsed - changed_at_ >= terms_.healthy_for;
  return {has_held ? Decision::kPromote : Decision::kWait,
          absl::StrCat("accepted by ", roll.size() - pending.size(), " of ", roll.size(), " selected instances")};
}

}  // namespace keel::release
