#include "tools/keelctl/service/service_announcer.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/clock.h"
#include "base/timed_wait.h"
#include "tools/keelctl/outcome.h"

namespace keel::ctl {
namespace {

// The registration is verified at this interval. Health checks also run this often until they first pass.
constexpr absl::Duration kAnnouncerTick = absl::Seconds(1);

}  // namespace

ServiceAnnouncer::ServiceAnnouncer(Client& client, Announcement announcement,
                                   std::function<void(const std::string&)> say)
    : registry_(client), announcement_(std::move(announcement)), say_(std::move(say)), thread_([this] { Run(); }) {}

ServiceAnnouncer::~ServiceAnnouncer() {
  Stop();
  thread_.join();
}

void ServiceAnnouncer::Stop() {
  stop_.request_stop();
  absl::MutexLock registration_lock(&registration_mu_);
  registration_.reset();
  absl::MutexLock lock(&mu_);
  stopping_ = true;
}

absl::Status ServiceAnnouncer::refusal() const {
  absl::MutexLock lock(&mu_);
  return refusal_;
}

void ServiceAnnouncer::Run() {
  HealthThresholds thresholds(announcement_.passes, announcement_.failures);
  HealthReport report;
  bool has_passed = false;
  absl::Time next_check = absl::InfinitePast();
  std::string said;
  while (true) {
    if (const absl::Time started = Clock::Real().Now(); started >= next_check) {
      absl::Status result;
      for (const HealthCheck& check : announcement_.checks) {
        if (result.ok()) result = RunHealthCheck(check, announcement_.limits, stop_.get_token());
      }
      if (thresholds.Add(result.ok())) {
        has_passed = true;
        report = {};
      } else {
        report = {.health = InstanceHealth::kFailing,
                  .output = result.ok() ? "waiting for more checks to pass" : std::string(result.message())};
      }
      next_check = started + (has_passed ? announcement_.interval : std::min(announcement_.interval, kAnnouncerTick));
    }
    const std::string state = Announce(report);
    if (!state.empty() && std::exchange(said, state) != state) say_(state);
    absl::MutexLock lock(&mu_);
    const absl::Duration pause = std::clamp(next_check - Clock::Real().Now(), absl::ZeroDuration(), kAnnouncerTick);
    if (!refusal_.ok() || AwaitFor(&mu_, absl::Condition(&stopping_), pause)) return;
  }
}

std::string ServiceAnnouncer::Announce(const HealthReport& report) {
  absl::MutexLock registration_lock(&registration_mu_);
  if (stop_.stop_requested()) return "";
  HealthReport& reported = announcement_.instance.report;
  const bool has_changed = report.health != reported.health || report.output != reported.output;
  reported = report;
  absl::Status status;
  if (registration_ == nullptr) {
    auto registered = registry_.Register(announcement_.service, announcement_.instance, announcement_.options);
    status = registered.status();
    if (registered.ok()) registration_ = *std::move(registered);
    if (absl::IsPermissionDenied(status) || absl::IsInvalidArgument(status) || absl::IsUnauthenticated(status)) {
      absl::MutexLock lock(&mu_);
      refusal_ = status;
      return "";
    }
  } else {
    if (has_changed) registration_->Report(report);
    status = registration_->status();
  }
  if (!status.ok()) return absl::StrCat("not registered, and trying again: ", ErrorText(status));
  if (report.health != InstanceHealth::kPassing) return absl::StrCat("failing: ", report.output);
  const std::string dns_name = registration_->dns_name();
  return absl::StrCat("passing; ", dns_name.empty() ? "not in DNS" : "in DNS as ", dns_name);
}

}  // namespace keel::ctl
