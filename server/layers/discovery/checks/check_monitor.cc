#include "server/layers/discovery/checks/check_monitor.h"

#include <algorithm>
#include <utility>

#include "server/layers/discovery/model/layout.h"

namespace keel::server::consul {
namespace {

using consulpb::Check;
using consulpb::Report;

absl::Duration PeriodOf(const Check& check) { return absl::Milliseconds(std::max<uint64_t>(check.period_ms(), 1000)); }

bool IsSameCheck(const MonitoredCheck& a, const MonitoredCheck& b) {
  return a.check.id() == b.check.id() && a.check.create_index() == b.check.create_index() &&
         a.check.kind() == b.check.kind() && a.check.period_ms() == b.check.period_ms() && a.host == b.host &&
         a.service == b.service && a.check.probe().SerializeAsString() == b.check.probe().SerializeAsString();
}

bool IsSilent(const MonitoredCheck& monitored) { return monitored.verdict.has_value() && monitored.verdict->is_silent; }

bool IsListed(const CheckMonitor::Checks& checks) {
  return std::ranges::none_of(checks, [](const auto& each) { return each->check.health() == consulpb::CRITICAL; });
}

}  // namespace

void MonitoredCheck::OnProbed(CheckResult result, absl::Time now) {
  is_probing = false;
  was_silent = result.is_silent;
  if (!result.is_silent) {
    heard_at = now;
    if (IsSilent(*this)) verdict.reset();
  }
  const bool has_failed = result.health == consulpb::CRITICAL;
  // As in Consul, no threshold holds back the first result of a new check. A new leader cannot tell whether a
  // passing check is new, so it keeps the threshold of failures. A restarted agent does not, as with Consul.
  const bool is_first =
      streak == 0 && (has_failed ? check.probe().runs_on_agent() : check.create_index() == check.modify_index());
  streak = has_failed ? std::min<int64_t>(streak, 0) - 1 : std::max<int64_t>(streak, 0) + 1;
  if (!is_first && std::abs(streak) < (has_failed ? check.probe().failures() : check.probe().passes())) return;
  if (!IsSilent(*this)) silent_since = probed_at;
  verdict = std::move(result);
}

void CheckMonitor::Track(const std::string& key, std::vector<MonitoredCheck> checks, absl::Time now) {
  Checks known;
  if (const auto service = service_of_key_.extract(key))
    known = std::move(services_[service.mapped()].instances.extract(key).mapped());
  silent_agents_.erase(key);
  for (MonitoredCheck& given : checks) {
    if (given.check.id() == kSerfHealth && given.lease == 0) silent_agents_.insert(key);
    const auto same = std::ranges::find_if(known, [&given](const auto& each) { return IsSameCheck(*each, given); });
    service_of_key_[key] = given.service;
    MonitoredCheck& monitored = *services_[given.service].instances[key].emplace_back(
        same != known.end() ? *same : std::make_shared<MonitoredCheck>(given));
    // The first status of a TTL check is no failure until its TTL ends, or a heartbeat confirms it.
    const bool is_untried = given.lease != 0 && given.check.create_index() == given.check.modify_index();
    const absl::Time fails_at = is_untried ? absl::InfiniteFuture() : now;
    monitored.check = std::move(given.check);
    monitored.lease = given.lease;
    monitored.reported_at = absl::InfinitePast();
    const bool is_critical =
        monitored.check.health() == consulpb::CRITICAL && monitored.check.output() != kUnknownScriptOutput;
    monitored.critical_since = is_critical ? std::min(monitored.critical_since, fails_at) : absl::InfiniteFuture();
    if (monitored.lease != 0) {
      monitored.verdict.reset();
    } else if (monitored.check.kind() == Check::TTL && !IsSilent(monitored)) {
      monitored.verdict = {.output = "TTL expired", .is_silent = true};
      monitored.silent_since = now;
    }
  }
}

CheckMonitor::Checks CheckMonitor::TakeDue(absl::Time now) {
  Checks due;
  for (const auto& [name, service] : services_) {
    const absl::Duration phase = absl::Milliseconds(std::hash<std::string>()(name) % 3'600'000);
    for (const auto& [key, checks] : service.instances) {
      for (const auto& monitored : checks) {
        if (monitored->next_probe > now || monitored->is_probing || monitored->check.kind() == Check::TTL) continue;
        if (monitored->check.probe().runs_on_agent() != options_.is_agent) continue;
        const absl::Duration period = PeriodOf(monitored->check);
        monitored->next_probe = now + period - (now - absl::UnixEpoch() + phase) % period;
        monitored->probed_at = now;
        monitored->is_probing = true;
        due.push_back(monitored);
      }
    }
  }
  return due;
}

void CheckMonitor::CountSilence(Service* service, absl::Time now) const {
  const double share = service->instances.begin()->second.front()->guard_percent / 100.0;
  if (share >= 1) return;
  absl::Time first_silence = absl::InfiniteFuture();
  for (const auto& [key, checks] : service->instances) {
    for (const auto& each : checks) {
      if (IsSilent(*each) && IsListed(checks)) first_silence = std::min(first_silence, each->silent_since);
    }
  }
  service->is_in_doubt = false;
  if (first_silence == absl::InfiniteFuture()) return;
  const auto is_overdue = [&](const auto& each) {
    if (each->check.probe().runs_on_agent()) return false;
    return (each->lease != 0 ? options_.last_renewal(each->lease) : each->heard_at) <
           first_silence - PeriodOf(each->check) / 2;
  };
  size_t listed = 0;
  size_t silent = 0;
  size_t overdue = 0;
  for (const auto& [key, checks] : service->instances) {
    if (!IsListed(checks)) continue;
    ++listed;
    if (std::ranges::any_of(checks, [](const auto& each) { return IsSilent(*each); })) {
      ++silent;
    } else if (std::ranges::all_of(checks, is_overdue)) {
      ++overdue;
    }
  }
  service->guard.Count(silent, listed, share, now);
  service->is_in_doubt = MassFailureGuard::IsMassFailure(silent + overdue, listed, share);
}

std::optional<Report::Kind> CheckMonitor::Decide(const Service& service, const MonitoredCheck& monitored,
                                                 absl::Time now) const {
  const Check& check = monitored.check;
  if (!options_.is_agent && check.remove_after_ms() > 0 && (!check.service_id().empty() || check.id() == kSerfHealth) &&
      now - monitored.critical_since >= absl::Milliseconds(check.remove_after_ms())) {
    return Report::REMOVE_INSTANCE;
  }
  if (!monitored.verdict.has_value()) return std::nullopt;
  if (IsSilent(monitored) && check.health() != consulpb::CRITICAL && now - monitored.silent_since < kRetainMax) {
    const bool is_guarded =
        service.guard.Retains(PeriodOf(check) + absl::Milliseconds(check.probe().timeout_ms()), now);
    if ((is_guarded || service.is_in_doubt) && !options_.has_sessions(monitored))
      return is_guarded && !check.is_retained() ? std::optional(Report::RETAIN) : std::nullopt;
  }
  if (check.expiry_removes()) return Report::REMOVE_INSTANCE;
  // A new check is critical without a reason, so its first failure is written too.
  const bool lacks_reason =
      check.health() == consulpb::CRITICAL && check.output().empty() && !monitored.verdict->output.empty();
  const bool gains_or_loses_script =
      (check.output() == kUnknownScriptOutput) != (monitored.verdict->output == kUnknownScriptOutput);
  if (monitored.verdict->health != check.health() || check.is_retained() || lacks_reason || gains_or_loses_script)
    return Report::RESULT;
  return std::nullopt;
}

std::vector<Report> CheckMonitor::Review(absl::Time now, size_t max) {
  std::erase_if(services_, [](const auto& service) { return service.second.instances.empty(); });
  std::vector<Report> reports;
  for (auto& [name, service] : services_) {
    CountSilence(&service, now);
    for (const auto& [key, checks] : service.instances) {
      for (const auto& monitored : checks) {
        // An agent that is cut off cannot report a recovery, so that time does not count towards a removal.
        if (monitored->critical_since < now && !monitored->check.service_id().empty() &&
            silent_agents_.contains(RegistrationKey(monitored->node, "")))
          monitored->critical_since = now;
        const std::optional<Report::Kind> kind = Decide(service, *monitored, now);
        if (!kind.has_value() || reports.size() == max || now - monitored->reported_at < options_.repeat_after)
          continue;
        monitored->reported_at = now;
        const CheckResult verdict = monitored->verdict.value_or(CheckResult());
        Report& report = reports.emplace_back();
        report.set_kind(*kind);
        report.set_node(monitored->node);
        report.set_check(monitored->check.id());
        report.set_health(verdict.health);
        report.set_output(
            (kind == Report::RETAIN ? "retained, because most instances of the service are silent: " : "") +
            verdict.output);
        report.set_modify_index(monitored->check.modify_index());
        report.set_only_if_expired(monitored->lease == 0);
      }
    }
  }
  return reports;
}

}  // namespace keel::server::consul
