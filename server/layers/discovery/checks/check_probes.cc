#include "server/layers/discovery/checks/check_probes.h"

#include <algorithm>
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "server/layers/discovery/checks/address_rule.h"
#include "server/layers/discovery/model/registrations.h"

namespace keel::server::consul {
namespace {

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

Probe::Options ProbeOptionsOf(const MonitoredCheck& monitored, const ProbeRules& rules) {
  const consulpb::Probe& probe = monitored.check.probe();
  Probe::Options options{.url = probe.url(),
                         .grpc_service = probe.grpc_service(),
                         .timeout = absl::Milliseconds(probe.timeout_ms()),
                         .ca_file = rules.ca_file,
                         .skips_verify = probe.skips_verify(),
                         .user_agent = "Consul Health Check",
                         .body_bytes_max = kCheckOutputBytesMax,
                         .ends_at_body_limit = true,
                         .method = probe.method(),
                         .headers = {probe.headers().begin(), probe.headers().end()},
                         .body = probe.body(),
                         .follows_redirects = probe.follows_redirects(),
                         .may_connect = std::bind_front(
                             &AddressRule::Check, AddressRule{monitored.host, probe.registrant(), rules.networks})};
  const auto is_accept = [](const std::string& header) { return absl::StartsWithIgnoreCase(header, "accept:"); };
  if (std::ranges::none_of(options.headers, is_accept)) options.headers.emplace_back("Accept: text/plain, text/*, */*");
  if (monitored.check.kind() == consulpb::Check::TCP) options.kind = Probe::Kind::kTcp;
  if (monitored.check.kind() == consulpb::Check::GRPC) options.kind = Probe::Kind::kGrpc;
  if (probe.runs_on_agent()) {
    options.connect_to = {"0.0.0.0::127.0.0.1:", "[::]::[::1]:"};
    return options;
  }
  const bool is_v6 = probe.registrant().find(':') != std::string::npos;
  for (const char* host : kLocalHosts)
    options.connect_to.push_back(absl::StrCat(host, is_v6 ? "::[" : "::", probe.registrant(), is_v6 ? "]:" : ":"));
  return options;
}

}  // namespace

void QueueProbe(const std::shared_ptr<MonitoredCheck>& monitored, const ProbeRules* rules, Prober* prober) {
  // The check may be removed or replaced meanwhile.
  const std::weak_ptr<MonitoredCheck> weak = monitored;
  const auto start = [rules, weak] {
    return weak.expired() ? std::nullopt : std::optional(ProbeOptionsOf(*weak.lock(), *rules));
  };
  const auto done = [rules, weak](const Probe::Outcome& outcome) {
    if (rules->probes != nullptr) ++*rules->probes;
    if (const auto probed = weak.lock()) probed->OnProbed(ResultOf(probed->check.kind(), outcome), rules->clock->Now());
  };
  Prober::History history = monitored->was_silent ? Prober::History::kSilence : Prober::History::kAnswer;
  if (monitored->streak == 0) history = Prober::History::kNone;
  prober->Add(monitored->service, history, {start, done});
}

}  // namespace keel::server::consul
