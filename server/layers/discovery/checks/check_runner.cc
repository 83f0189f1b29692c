#include "server/layers/discovery/checks/check_runner.h"

#include <utility>
#include "absl/strings/ascii.h"
#include "base/log.h"
#include "server/layers/discovery/model/family.h"
#include "server/layers/discovery/model/layout.h"
#include "server/layers/discovery/model/registrations.h"

namespace keel::server::consul {
namespace {

constexpr absl::Duration kCheckTick = absl::Milliseconds(200);
constexpr size_t kRestingChecksMax = 256;

}  // namespace

CheckRunner::CheckRunner(Options options, Store* store, Metrics* metrics)
    : options_(std::move(options)), store_(*store), watch_(store, kRegistrationPrefix) {
  metrics->AddCounter("keel_check_probes_total", "HTTP, TCP and gRPC health checks that this member has run.",
                      &probes_);
  metrics->AddCounter("keel_check_retentions_total",
                      "Failed health checks that the guard against mass failure has held back.", &retentions_);
  job_.Start(absl::Seconds(1));
}

void CheckRunner::Stop() {
  job_.Stop();
  watch_.Close();
  prober_.reset();
}

bool CheckRunner::HasRestingChecks() const {
  absl::MutexLock lock(&mu_);
  return !std::ranges::all_of(resting_, &std::weak_ptr<MonitoredCheck>::expired);
}

absl::Duration CheckRunner::Step() {
  const auto changed = watch_.Poll();
  if (!changed.has_value() || !Load(*changed).ok()) {
    watch_.Close();
    prober_.reset();
    monitor_.reset();
    return absl::Seconds(1);
  }
  const absl::Time now = store_.clock().Now();
  for (const auto& monitored : monitor_->TakeDue(now)) StartProbe(monitored);
  prober_->Run(kCheckTick);
  for (consulpb::Report& report : monitor_->Review(store_.clock().Now(), requests_.available())) {
    if (report.kind() == consulpb::Report::RETAIN) ++retentions_;
    consulpb::Request request;
    *request.mutable_report() = std::move(report);
    requests_.Send(ToFamilyRequest(request));
  }
  return std::max(absl::ZeroDuration(), now + kCheckTick - store_.clock().Now());
}

absl::Status CheckRunner::Load(const std::set<std::string>& changed) {
  if (!monitor_.has_value()) {
    monitor_.emplace(CheckMonitor::Options{.repeat_after = OwnRequests::kRepeatAfter,
                                           .last_renewal = std::bind_front(&CheckRunner::LastRenewal, this),
                                           .has_sessions = std::bind_front(&CheckRunner::HasSessions, this)});
    prober_.emplace();
    has_warned_ = false;
  }
  const CheckedView view = store_.Look(kRegistrationPrefix);
  Overlay keys(&view);
  std::set<std::string> records;  // A record and its lease keys often change together.
  for (const std::string& key : changed) records.emplace(RecordKeyOf(key));
  for (const std::string& key : records) {
    const auto record = keys.Load<consulpb::Registration>(key).value_or(consulpb::Registration());
    const bool is_eureka = !record.eureka().empty();
    const uint32_t percent = is_eureka ? options_.eureka_guard_percent : options_.consul_guard_percent;
    std::vector<MonitoredCheck> checks;
    for (const consulpb::Check& check : record.checks()) {
      if (check.kind() < consulpb::Check::TTL) continue;
      checks.push_back({.check = check,
                        .node = record.node(),
                        .host = HostOf(record, ReadNode(keys, record.node())),
                        .service = absl::AsciiStrToLower(record.service()) + (is_eureka ? "/eureka" : ""),
                        .lease = keys.Get(LeaseKey(key, check.id())).value_or(Overlay::Stored()).lease,
                        .guard_percent = record.id().empty() ? 100 : percent});
    }
    monitor_->Track(key, std::move(checks), store_.clock().Now());
  }
  return keys.status();
}

void CheckRunner::StartProbe(const std::shared_ptr<MonitoredCheck>& monitored) {
  if (!options_.may_probe) {
    absl::MutexLock lock(&mu_);
    std::erase_if(resting_, [](const auto& check) { return check.expired(); });
    if (resting_.size() < kRestingChecksMax) resting_.push_back(monitored);
    if (!std::exchange(has_warned_, true))
      KEEL_LOG_WARN(
          "HTTP, TCP and gRPC health checks rest while this member leads; give every voter --listen-consul-urls");
    return;
  }
  QueueProbe(monitored, &rules_, &*prober_);
}

absl::Time CheckRunner::LastRenewal(int64_t lease) const {
  const std::optional<LeaseTable::Facts> facts = store_.FindLease(storage::LeaseId(lease));
  return facts.has_value() ? store_.clock().Now() + facts->remaining - absl::Seconds(facts->granted_ttl)
                           : absl::InfinitePast();
}

bool CheckRunner::HasSessions(const MonitoredCheck& monitored) const {
  const std::string prefix = BoundPrefix(monitored.node, monitored.check.id());
  const CheckedView view = store_.Look(prefix);
  return Overlay(&view).Count(prefix) > 0;
}

}  // namespace keel::server::consul
