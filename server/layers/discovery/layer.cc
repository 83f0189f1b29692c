#include "server/layers/discovery/layer.h"

#include <unistd.h>
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "server/layers/discovery/checks/check_runner.h"
#include "server/layers/discovery/consul/api.h"
#include "server/layers/discovery/dns/frontend.h"
#include "server/layers/discovery/eureka/api.h"
#include "server/layers/discovery/model/family.h"
#include "server/layers/discovery/model/layout.h"
#include "server/layers/discovery/objects.h"
#include "server/layers/discovery/relister.h"
#include "server/layers/discovery/services/service_guard.h"
#include "server/layers/discovery/session_locks.h"
#include "server/layers/discovery/twin_sweeper.h"
#include "server/layers/layer.h"
#include "server/recipes/reaper.h"

namespace keel::server::consul {
namespace {

struct Flags {
  std::vector<Url> listen_dns_addresses;  // The scheme https stands for tls://.
  std::string dns_domain = "keel.internal";
  std::string dns_user;
  std::string datacenter = "dc1";
  std::vector<Url> listen_consul_urls;
  std::vector<Url> listen_eureka_urls;
  std::vector<std::string> consul_trusted_proxies;  // Networks, such as "10.0.0.0/8".
  bool consul_open_unowned_sessions = false;
  std::vector<std::string> check_networks;
  std::string check_ca_file;
  std::string check_guard_percent;
  bool discovery_open_names = false;
};

// Returns more than 100 if the flag is malformed.
uint32_t GuardPercent(const Flags& own, uint32_t unset) {
  uint32_t percent = unset;
  return own.check_guard_percent.empty() || absl::SimpleAtoi(own.check_guard_percent, &percent) ? percent : UINT32_MAX;
}

absl::Status CheckDns(const Flags& own) {
  constexpr size_t kDomainBytesMax = 100;  // The names below it must still be short enough for DNS.
  const dns::Labels domain = dns::HostLabels(own.dns_domain);
  if (domain.empty() || domain.back() == "consul" || own.dns_domain.size() > kDomainBytesMax) {
    return absl::InvalidArgumentError(
        absl::StrCat("--dns-domain='", own.dns_domain, "': give a name such as keel.internal, of at most ",
                     kDomainBytesMax, " characters and outside the domain consul, which is always served"));
  }
  const std::string& datacenter = own.datacenter;
  if (dns::HostLabels(datacenter) != dns::Labels{datacenter} || datacenter == "service" || datacenter == "addr") {
    return absl::InvalidArgumentError(absl::StrCat(
        "--datacenter='", datacenter, "': give one lower-case DNS label such as dc1, other than service and addr"));
  }
  return absl::OkStatus();
}

absl::Status CheckHealthFlags(const Flags& own) {
  for (const auto& [flag, networks] : {std::pair("--consul-trusted-proxies: ", &own.consul_trusted_proxies),
                                       std::pair("--check-networks: ", &own.check_networks)}) {
    const absl::Status parsed = IpNetworks::Parse(*networks).status();
    if (!parsed.ok()) return absl::InvalidArgumentError(absl::StrCat(flag, parsed.message()));
  }
  if (!own.check_ca_file.empty() && access(own.check_ca_file.c_str(), R_OK) != 0) {
    return absl::InvalidArgumentError(absl::StrCat("--check-ca-file: cannot read ", own.check_ca_file));
  }
  if (GuardPercent(own, 100) <= 100) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("--check-guard-percent=", own.check_guard_percent, ": give a number from 0 to 100"));
}

class Running final : public RunningLayer {
 public:
  explicit Running(const LayerHost* host) : host_(*host) {}

  absl::Status Start() override {
    jobs_ = std::make_unique<Jobs>(host_, CheckRunner::Options{.may_probe = !flags_.listen_consul_urls.empty(),
                                                               .networks = api_.check_networks,
                                                               .ca_file = flags_.check_ca_file,
                                                               .consul_guard_percent = GuardPercent(flags_, 100),
                                                               .eureka_guard_percent = GuardPercent(flags_, 50)});
    KEEL_RETURN_IF_ERROR(dns_.Start());
    KEEL_RETURN_IF_ERROR(consul_.Bind());
    if (!flags_.listen_eureka_urls.empty()) changes_.Start();
    return eureka_.Bind();
  }

  void AdmitClients() override {
    consul_.Start();
    eureka_.Start();
  }

  void Stop() override {
    eureka_.Stop();
    changes_.Stop();
    consul_.Stop();
    dns_.Stop();
    if (jobs_ == nullptr) return;
    jobs_->relister.Stop();
    jobs_->twins.Stop();
    jobs_->checks.Stop();
    jobs_->nodes.Stop();
    jobs_->sessions.Stop();
  }

  std::vector<LayerTrouble> Troubles() const override {
    std::vector<LayerTrouble> troubles;
    if (jobs_->checks.HasRestingChecks()) {
      troubles.push_back(
          {"Consul's HTTP, TCP and gRPC health checks do not run, because the leader lacks Consul's port",
           "give every voter --listen-consul-urls"});
    }
    if (!flags_.listen_dns_addresses.empty() &&
        !host_.store->Authorize({.port_user = &flags_.dns_user}, {.who = Needs::Who::kAnyUser}).ok()) {
      troubles.push_back({"all DNS queries are refused", "set --dns-user to a user who may read /keel/services/"});
    }
    return troubles;
  }

 private:
  struct Jobs {
    Jobs(const LayerHost& host, CheckRunner::Options options)
        : sessions(host.store, {kSessionPrefix, kPrivatePrefix, EndIfExpired}),
          nodes(host.store, {kUnfinishedPrefix, kPrivatePrefix, ResumeIfUnfinished}),
          checks(std::move(options), host.store, host.metrics),
          relister(host.store),
          twins(host.store) {}

    Reaper sessions;
    Reaper nodes;
    CheckRunner checks;
    Relister relister;
    TwinSweeper twins;
  };

  const LayerHost& host_;
  const Flags flags_ = host_.settings->Get<Flags>();
  const ApiOptions api_{flags_.datacenter,
                        {*IpNetworks::Parse(flags_.consul_trusted_proxies), flags_.discovery_open_names},
                        *IpNetworks::Parse(flags_.check_networks),
                        flags_.consul_open_unowned_sessions,
                        std::bind_front(ServerListings, host_.store, host_.is_unreachable)};
  eureka::RecentChanges changes_{host_.store};
  ServiceGuard guard_{host_.store};
  std::unique_ptr<Jobs> jobs_;
  dns::Frontend dns_{{.addresses = flags_.listen_dns_addresses,
                      .tls = host_.tls,
                      .zones = {dns::HostLabels(flags_.dns_domain), flags_.datacenter},
                      .user = flags_.dns_user,
                      .has_caught_up = host_.has_caught_up,
                      .servers = api_.servers},
                     host_.store,
                     host_.metrics};
  rest::Port consul_{host_.http_port("consul", flags_.listen_consul_urls), kPrivatePrefix,
                     std::bind_front(Serve, std::cref(api_))};
  rest::Port eureka_{host_.http_port("eureka", flags_.listen_eureka_urls), kPrivatePrefix,
                     std::bind_front(eureka::Serve, std::cref(api_.callers), &changes_)};
};

class Definition final : public Layer {
 public:
  const char* name() const override { return "discovery"; }
  const LayerObjects* objects() const override { return DiscoveryObjects(); }
  const LockSource* locks() const override { return &SessionLocks(); }
  const CommandFamily* family() const override { return &Family(); }

  std::vector<LayerSetting> Settings(LayerSettings* settings) const override {
    auto& own = settings->Edit<Flags>();
    return {
        {"listen-dns-addresses", "", PortSetting{&own.listen_dns_addresses, 8600, /*takes_writes=*/false},
         "Addresses, such as 127.0.0.1:8600, that answer DNS queries over UDP and TCP, or with tls:// over TLS."},
        {"dns-domain", "keel.internal", &own.dns_domain, "The domain that DNS serves beside the domain consul."},
        {"dns-user", "", &own.dns_user,
         "The user whose rights DNS queries have while authentication is on. Without one they are refused."},
        {"datacenter", "dc1", &own.datacenter,
         "The cluster's name for Consul's clients, and in DNS names such as web.service.dc1.consul."},
        {"listen-consul-urls", "", PortSetting{&own.listen_consul_urls},
         "URLs, such as http://127.0.0.1:8500, that serve Consul's HTTP API."},
        {"consul-trusted-proxies", "", &own.consul_trusted_proxies,
         "Addresses or networks of proxies whose X-Forwarded-For names the node of a Consul client."},
        {"consul-open-unowned-sessions", "false", &own.consul_open_unowned_sessions,
         "Let any user see, use and destroy the Consul sessions that were made while authentication was off."},
        {"check-networks", "", &own.check_networks,
         "Networks that health checks may call besides their instance's address."},
        {"check-ca-file", "", &own.check_ca_file,
         "The authorities that health checks trust, in place of the system's."},
        {"check-guard-percent", "", &own.check_guard_percent,
         "If more of a service's instances fall silent together, they stay listed for ten minutes. 100: never. Unset: "
         "100 for Consul's instances, 50 for Eureka's."},
        {"discovery-open-names", "false", &own.discovery_open_names,
         "Let a user register its instances on any node and under any VIP of Eureka, without a right to those."},
        {"listen-eureka-urls", "", PortSetting{&own.listen_eureka_urls},
         "URLs, such as http://127.0.0.1:8761, that serve Eureka's REST API."},
    };
  }

  absl::Status Validate(const LayerSettings& settings) const override {
    KEEL_RETURN_IF_ERROR(CheckDns(settings.Get<Flags>()));
    return CheckHealthFlags(settings.Get<Flags>());
  }

  std::unique_ptr<RunningLayer> Create(const LayerHost* host) const override { return std::make_unique<Running>(host); }
};

}  // namespace
}  // namespace keel::server::consul

const keel::server::Layer* keel::server::DiscoveryLayer() {
  static const Layer* const layer = new consul::Definition();
  return layer;
}
