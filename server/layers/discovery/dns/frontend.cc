#include "server/layers/discovery/dns/frontend.h"

#include <utility>
#include "absl/strings/escaping.h"
#include "absl/strings/str_join.h"
#include "base/log.h"
#include "base/status_macros.h"
#include "server/layers/discovery/dns/resolve.h"

namespace keel::server::dns {

Frontend::Frontend(Options options, Store* store, Metrics* metrics)
    : options_(std::move(options)), clock_(store->clock()), catalog_(store, options_.servers) {
  metrics->AddCounter("keel_dns_queries_total", "DNS queries that got a reply.", &queries_);
  metrics->AddCounter("keel_dns_refusals_total", "DNS queries that got REFUSED.", &refusals_);
  metrics->AddCounter("keel_dns_failures_total", "DNS queries that got SERVFAIL.", &failures_);
}

absl::Status Frontend::Start() {
  if (options_.addresses.empty()) return absl::OkStatus();
  KEEL_ASSIGN_OR_RETURN(port_, Port::Open(options_.addresses, options_.tls, std::bind_front(&Frontend::Answer, this)));
  for (const Url& address : options_.addresses) KEEL_LOG_INFO("serving DNS", {{"address", address.Target()}});
  return absl::OkStatus();
}

std::string Frontend::Answer(std::string_view packet, Transport transport, const std::string& sender) {
  const std::optional<Query> query = ParseQuery(packet, transport);
  if (!query.has_value()) return "";
  const auto usable = [&](const std::string& service) {
    return Find(sender, query->name, [&](const Caller& caller) { return catalog_.Usable(caller, service); });
  };
  const auto node = [&](Directory::NodeFilter wanted) {
    return Find(sender, query->name, [&](const Caller& caller) { return catalog_.Node(caller, wanted); });
  };
  const auto service_at = [&](const std::string& host) {
    return Find(sender, query->name, [&](const Caller& caller) { return catalog_.ServiceAt(caller, host); });
  };
  const Reply reply = Resolve(*query, options_.zones, {usable, node, service_at}, &random_);
  ++queries_;
  if (reply.rcode == Rcode::kRefused) ++refusals_;
  if (reply.rcode == Rcode::kServFail) ++failures_;
  return EncodeReply(*query, reply);
}

template <typename Read>
auto Frontend::Find(const std::string& sender, const Labels& name, Read read) -> decltype(read(Caller())) {
  if (!options_.has_caught_up()) return absl::UnavailableError("the member has yet to catch up with the cluster");
  const ClientOrigin origin{.address = sender};
  auto found = read(Caller{.name = {"dns", "Query"}, .origin = &origin, .port_user = &options_.user});
  // A reply has no place for the reason.
  if (!found.ok() && clock_.Now() >= next_warning_) {
    next_warning_ = clock_.Now() + absl::Minutes(1);
    KEEL_LOG_WARN(
        "cannot answer a DNS query; with authentication, --dns-user must be able to read the service's catalog keys",
        {{"name", absl::CHexEscape(absl::StrJoin(name, "."))}, {"dns-user", options_.user}, {"error", found.status()}});
  }
  return found;
}

}  // namespace keel::server::dns
