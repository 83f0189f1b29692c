#include "tools/keelctl/service/service_run_command.h"

#include <netdb.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmath>
#include <memory>
#include <optional>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "base/url.h"
#include "client/src/service_keys.h"
#include "records/service.h"
#include "tools/keelctl/duration_flag.h"
#include "tools/keelctl/labels.h"
#include "tools/keelctl/service/service_announcer.h"
#include "tools/keelctl/service/service_process.h"

namespace keel::ctl {
namespace {

struct ServiceRunFlags {
  std::string name;
  std::vector<std::string> command;
  std::string address;
  int port = 0;
  double weight = 1;
  std::vector<std::string> tags;
  std::vector<std::string> checks;
  std::vector<std::string> check_commands;
  CheckLimits limits;
  std::string interval = "5s";
  std::string timeout = "2s";
  int passes = 1;
  int failures = 2;
  std::string ttl = "10s";
  std::string drain = "0s";
  std::string grace = "10s";
  std::string dns_domain = RegisterOptions().dns_domain;
  double guard_share = RegisterOptions().guard_share;
  std::string retain = "10m";
};

// Returns the local address from which this machine would reach `endpoint`, or an empty string if it is unknown. It
// connects a UDP socket to find out, which sends no packet.
std::string SourceAddressFor(const std::string& endpoint) {
  const absl::StatusOr<Url> url = ParseEndpoint(endpoint);
  addrinfo hints = {};
  hints.ai_socktype = SOCK_DGRAM;
  addrinfo* found = nullptr;
  if (!url.ok() || url->is_unix() ||
      getaddrinfo(url->host.c_str(), absl::StrCat(url->port).c_str(), &hints, &found) != 0) {
    return "";
  }
  char host[NI_MAXHOST] = "";
  for (const addrinfo* each = found; each != nullptr && host[0] == '\0'; each = each->ai_next) {
    const int fd = socket(each->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0) continue;
    sockaddr_storage storage = {};
    auto* own = reinterpret_cast<sockaddr*>(&storage);
    socklen_t size = sizeof storage;
    if (connect(fd, each->ai_addr, each->ai_addrlen) == 0 && getsockname(fd, own, &size) == 0) {
      getnameinfo(own, size, host, sizeof host, nullptr, 0, NI_NUMERICHOST);
    }
    close(fd);
  }
  freeaddrinfo(found);
  return host;
}

absl::StatusOr<std::string> InstanceAddress(const ServiceRunFlags& flags, const std::vector<std::string>& endpoints) {
  if (flags.port < 1 || flags.port > 65535) {
    return absl::InvalidArgumentError(absl::StrCat("--port: ", flags.port, " is not from 1 to 65535"));
  }
  std::string host = flags.address;
  for (const std::string& endpoint : endpoints) {
    if (host.empty()) host = SourceAddressFor(endpoint);
  }
  if (host.empty()) return absl::InvalidArgumentError("this machine's address is unknown; give it with --address");
  if (std::count(host.begin(), host.end(), ':') > 1 && host.front() != '[') host = absl::StrCat("[", host, "]");
  std::string address = absl::StrCat(host, ":", flags.port);
  if (!ParseUrl("http://" + address).ok() || host == "0.0.0.0" || host == "[::]" ||
      host.find(' ') != std::string::npos) {
    return absl::InvalidArgumentError(
        absl::StrCat("--address: '", flags.address,
                     "' is not an IP address or host name that clients can connect to; the port goes into --port"));
  }
  return address;
}

absl::StatusOr<Announcement> AnnouncementOf(const ServiceRunFlags& flags, const std::vector<std::string>& endpoints) {
  if (flags.name.empty()) return absl::InvalidArgumentError("the name of the service is empty");
  if (!(flags.weight > 0) || !std::isfinite(flags.weight))
    return absl::InvalidArgumentError("--weight must be positive");
  if (flags.passes < 1 || flags.failures < 1)
    return absl::InvalidArgumentError("--passes and --failures must be at least 1");
  Announcement announcement{.service = flags.name,
                            .instance = {.weight = flags.weight},
                            .options = {.when_failing = WhenFailing::kWithdraw,
                                        .publish = Publish::kAlways,
                                        .dns_domain = flags.dns_domain,
                                        .guard_share = flags.guard_share},
                            .checks = {},
                            .limits = flags.limits,
                            .interval = {},
                            .passes = flags.passes,
                            .failures = flags.failures};
  KEEL_ASSIGN_OR_RETURN(announcement.instance.address, InstanceAddress(flags, endpoints));
  KEEL_ASSIGN_OR_RETURN(announcement.instance.metadata, ParseLabels("--tag", flags.tags));
  KEEL_ASSIGN_OR_RETURN(announcement.interval, DurationFlag("--interval", flags.interval, absl::Milliseconds(10)));
  KEEL_ASSIGN_OR_RETURN(announcement.limits.timeout, DurationFlag("--timeout", flags.timeout, absl::Milliseconds(10)));
  KEEL_ASSIGN_OR_RETURN(announcement.options.ttl, DurationFlag("--ttl", flags.ttl, absl::Seconds(1)));
  KEEL_ASSIGN_OR_RETURN(announcement.options.retain_max, DurationFlag("--retain", flags.retain, absl::Seconds(1)));
  KEEL_RETURN_IF_ERROR(client::CheckPublishOptions(announcement.options));
  for (const std::string& url : flags.checks) {
    KEEL_ASSIGN_OR_RETURN(announcement.checks.emplace_back(), ParseCheckUrl(url));
  }
  for (const std::string& command : flags.check_commands) {
    if (command.empty()) return absl::InvalidArgumentError("--check-command is empty");
    announcement.checks.push_back({.kind = HealthCheck::Kind::kCommand, .text = command});
  }
  return announcement;
}

Outcome RunService(Context& context, const ServiceRunFlags& flags) {
  const auto announcement = AnnouncementOf(flags, context.flags.endpoints);
  const auto drain = DurationFlag("--drain", flags.drain, absl::ZeroDuration());
  const auto grace = DurationFlag("--grace", flags.grace, absl::ZeroDuration());
  if (!announcement.ok()) return Outcome::Of(announcement.status(), kExitBadArguments);
  if (!drain.ok()) return Outcome::Of(drain.status(), kExitBadArguments);
  if (!grace.ok()) return Outcome::Of(grace.status(), kExitBadArguments);
  const auto connected = context.client();
  if (!connected.ok()) return Outcome::Of(connected.status(), kExitBadConnection);

  const auto say = [&](const std::string& state) {
    context.err << absl::StrCat("keelctl: ", flags.name, " ", announcement->instance.address, ": ", state, "\n")
                << std::flush;
  };
  std::unique_ptr<ServiceAnnouncer> announcer;
  const absl::StatusOr<int> code = RunServiceProcess({
      .argv = flags.command,
      .drain = *drain,
      .grace = *grace,
      .announce = [&] { announcer = std::make_unique<ServiceAnnouncer>(**connected, *announcement, say); },
      .withdraw =
          [&] {
            if (announcer != nullptr) announcer->Stop();
          },
      .must_stop = [&] { return !announcer->refusal().ok(); },
  });
  if (!code.ok()) return Outcome::Of(code.status(), 127);  // Like a shell that cannot run a command.
  const absl::Status refusal = announcer->refusal();
  if (!absl::IsPermissionDenied(refusal)) return refusal.ok() ? Outcome{.code = *code} : Outcome::Of(refusal);
  return {kExitError,
          absl::StrCat(ErrorText(refusal), "; the user needs readwrite on the prefixes ", flags.name, "/ and ",
                       records::CatalogPrefix(flags.name), ", and on the service's DNS records below /skydns/")};
}

}  // namespace

void AddServiceRunCommand(CLI::App& service, Context& context, Outcome& outcome) {
  auto flags = std::make_shared<ServiceRunFlags>();
  CLI::App* run = AddCommand(service, "run", "run a program, registered while its checks pass", Formats::kIgnored,
                             context, outcome, [&context, flags] { return RunService(context, *flags); });
  const auto option = [run](const char* name, auto& value, const char* help) {
    run->add_option(name, value, help)->capture_default_str();
  };
  run->add_option("name", flags->name, "name of the service")->required();
  run->add_option("command", flags->command, "the program, after --; without one, register until interrupted");
  run->add_option("--port", flags->port, "port on which the instance serves")->required();
  run->add_option("--address", flags->address,
                  "its IP address or host name; default: the address that reaches the cluster");
  run->add_option("--tag", flags->tags, "NAME=VALUE; may be repeated");
  option("--weight", flags->weight, "its capacity compared with the other instances");
  run->add_option("--check", flags->checks,
                  "http(s)://..., tcp://HOST:PORT or grpc(s)://HOST:PORT[/SERVICE]; may be repeated");
  run->add_option("--check-command", flags->check_commands,
                  "shell command that exits with 0 when healthy; may be repeated");
  run->add_option("--check-cacert", flags->limits.ca_file, "authority for https and grpcs checks");
  run->add_flag("--check-skip-verify", flags->limits.skip_verify, "accept any certificate in checks");
  option("--interval", flags->interval, "between checks");
  option("--timeout", flags->timeout, "of one check");
  option("--passes", flags->passes, "checks in a row that make the instance passing");
  option("--failures", flags->failures, "checks in a row that make the instance failing");
  option("--ttl", flags->ttl, "how long the registration outlives this process's last sign of life");
  option("--drain", flags->drain, "from deregistering to signalling the program");
  option("--grace", flags->grace, "from signalling the program to SIGKILL");
  option("--dns-domain", flags->dns_domain, "CoreDNS answers for NAME.DOMAIN; empty: no DNS record");
  option("--guard-share", flags->guard_share,
         "records are retained when more than this share expires at once; 1: never");
  option("--retain", flags->retain, "how long such records stay at most");
}

}  // namespace keel::ctl
