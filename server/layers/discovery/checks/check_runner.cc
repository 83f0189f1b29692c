#include "server/layers/discovery/checks/check_runner.h"

#include <utility>
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "base/log.h"
#include "server/layers/discovery/checks/address_rule.h"
#include "server/layers/discovery/model/family.h"
#include "server/layers/discovery/model/layout.h"
#include "server/layers/discovery/model/registrations.h"

namespace keel::server::consul {
namespace {

constexpr absl::Duration kCheckTick = absl::Milliseconds(200);
constexpr size_t kRestingChecksMax = 256;

// The output leaves the URL out, because it may hold a secret.
CheckResult ResultOf(consulpb::Check::Kind kind, const Probe::Outcome& outcome) {
  if (!outcome.failure.empty()) return {.output = outcome.failure, .is_silent = outcome.is_silent};
  const bool is_ok = kind == consulpb::Check::TCP || outcome.http_status / 100 == 2;
  if (is_ok && kind != consulpb::Check::HTTP) return {consulpb::PASSING, "Success"};
  return {is_ok                        ? consulpb::PASSING
          : outcome.http_status == 429 ? consulpb::WARNING
                                       : consulpb::CRITICAL,
          absl::StrCat("HTTP status ", outcome.http_status, " Output: ", outcome.body)};
}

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
    monitor_.emplace(CheckMonitor::Options{options_.guard_percent, OwnRequests::kRepeatAfter,
                                           std::bind_front(&CheckRunner::LastRenewal, this)});
    prober_.emplace();
    has_warned_ = false;
  }
  const CheckedView view = store_.Look(kRegistrationPrefix);
  Overlay keys(&view);
  std::set<std::string> records;  // A record and its lease keys often change together.
  for (const std::string& key : changed) records.emplace(RecordKeyOf(key));
  for (const std::string& key : records) {
    const auto record = keys.Load<consulpb::Registration>(key).value_or(consulpb::Registration());
    std::vector<MonitoredCheck> checks;
    for (const consulpb::Check& check : record.checks()) {
      if (check.kind() < consulpb::Check::TTL) continue;
      checks.push_back({.check = check,
                        .node = record.node(),
                        .host = HostOf(record, ReadNode(keys, record.node())),
                        .service = absl::AsciiStrToLower(record.service()),
                        .lease = keys.Get(LeaseKey(key, check.id())).value_or(Overlay::Stored()).lease});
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
  // The check may be removed or replaced meanwhile.
  const std::weak_ptr<MonitoredCheck> weak = monitored;
  const auto start = [this, weak] {
    return weak.expired() ? std::nullopt : std::optional(ProbeOptionsOf(*weak.lock()));
  };
  const auto done = [this, weak](const Probe::Outcome& outcome) {
    ++probes_;
    if (const auto probed = weak.lock())
      probed->OnProbed(ResultOf(probed->check.kind(), outcome), store_.clock().Now());
  };
  prober_->Add(monitored->service, {start, done});
}

Probe::Options CheckRunner::ProbeOptionsOf(const MonitoredCheck& monitored) const {
  const consulpb::Probe& probe = monitored.check.probe();
  Probe::Options options{.url = probe.url(),
                         .grpc_service = probe.grpc_service(),
                         .timeout = absl::Milliseconds(probe.timeout_ms()),
                         .ca_file = options_.ca_file,
                         .skips_verify = probe.skips_verify(),
                         .user_agent = "Consul Health Check",
                         .body_bytes_max = kCheckOutputBytesMax,
                         .ends_at_body_limit = true,
                         .method = probe.method(),
                         .headers = {probe.headers().begin(), probe.headers().end()},
                         .body = probe.body(),
                         .follows_redirects = probe.follows_redirects(),
                         .may_connect = std::bind_front(
                             &AddressRule::Check, AddressRule{monitored.host, probe.registrant(), options_.networks})};
  if (monitored.check.kind() == consulpb::Check::TCP) options.kind = Probe::Kind::kTcp;
  if (monitored.check.kind() == consulpb::Check::GRPC) options.kind = Probe::Kind::kGrpc;
  const bool is_v6 = probe.registrant().find(':') != std::string::npos;
  for (const char* host : kLocalHosts)
    options.connect_to.push_back(absl::StrCat(host, is_v6 ? "::[" : "::", probe.registrant(), is_v6 ? "]:" : ":"));
  return options;
}

absl::Time CheckRunner::LastRenewal(int64_t lease) const {
  const std::optional<LeaseTable::Facts> facts = store_.FindLease(storage::LeaseId(lease));
  return facts.has_value() ? store_.clock().Now() + facts->remaining - absl::Seconds(facts->granted_ttl)
                           : absl::InfinitePast();
}

}  // namespace keel::server::consul
