#include "tools/keelctl/config/config_rollout.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/clock.h"
#include "client/src/retry_policy.h"
#include "records/release/rollout_driver.h"
#include "tools/keelctl/interrupt.h"
#include "tools/keelctl/outcome.h"

namespace keel::ctl {
namespace {

constexpr absl::Duration kRolloutLookInterval = absl::Milliseconds(100);
constexpr absl::Duration kRolloutOutageMax = absl::Minutes(1);

}  // namespace

int64_t StagedNumber(const release::StoredConfig& stored) {
  const release::Entry* const entry = release::Newest(stored.history, release::kStaged);
  return entry == nullptr ? 0 : entry->number;
}

absl::StatusOr<release::StoredConfig> FollowRollout(const release::Commit& commit, const std::string& prefix,
                                                    int64_t number, std::ostream& out) {
  release::RolloutDriver driver(commit, prefix);
  std::string course;
  std::string progress;
  const auto say = [&out](std::string* last, const std::string& text) {
    if (std::exchange(*last, text) != text) out << text << "\n" << std::flush;
  };
  bool may_act = true;
  for (absl::Time answered_at = Clock::Real().Now();; Interrupt::Wait(kRolloutLookInterval)) {
    absl::Status status = driver.Look(Clock::Real().Now());
    if (status.ok()) {
      const std::optional<release::Rollout>& rollout = driver.stored().rollout;
      if (!rollout.has_value() || StagedNumber(driver.stored()) > number || Interrupt::happened())
        return driver.stored();
      say(&course, release::RolloutText(*rollout));
      if (driver.fleet().CountNames(driver.fleet().selector) > 0) say(&progress, release::ProgressText(driver.fleet()));
      if (may_act) status = driver.Act(absl::Now());
      if (absl::IsPermissionDenied(status)) may_act = false;
      if (status.ok() || !may_act) {
        answered_at = Clock::Real().Now();
        continue;
      }
    }
    const bool may_pass = client::IsWorthAnotherTry(status) || absl::IsUnknown(status);
    if (may_pass && !Interrupt::happened() && Clock::Real().Now() - answered_at < kRolloutOutageMax) continue;
    return absl::UnknownError(absl::StrCat(ErrorText(status),
                                           "; the rollout stays in the cluster, and 'keelctl config status --wait ",
                                           prefix, "' follows it"));
  }
}

}  // namespace keel::ctl
