#include "server/layers/discovery/model/registrations.h"

#include <algorithm>
#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "base/utf8.h"
#include "server/layers/discovery/model/layout.h"
#include "server/layers/discovery/model/public_records.h"

namespace keel::server::consul {
namespace {

constexpr size_t kNameBytesMax = 512;
constexpr uint64_t kPeriodMsMax = uint64_t{10} * 365 * 86'400'000;
constexpr int kAddedMax = 128;

absl::Status CheckName(const char* what, const std::string& name) {
  if (name.empty()) return absl::InvalidArgumentError(absl::StrCat("Missing ", what));
  if (name.size() <= kNameBytesMax && IsUtf8(name) && std::ranges::none_of(name, absl::ascii_iscntrl))
    return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("Invalid ", what, " '", absl::CHexEscape(name.substr(0, 64)),
                                                 "': give printable text of at most ", kNameBytesMax, " bytes"));
}

absl::Status CheckHost(const char* what, const std::string& host, uint32_t version) {
  KEEL_RETURN_IF_ERROR(CheckName(what, host));
  if ((IsHost(host) || version >= kAgentRulesVersion) && host != "0.0.0.0" && host != "::") return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("Invalid ", what, " '", host, "': give an IP address or a host name"));
}

absl::Status CheckRegistration(const consulpb::Registration& given, uint32_t version) {
  if (!given.address().empty()) KEEL_RETURN_IF_ERROR(CheckHost("service address", given.address(), version));
  if (given.id().empty() && given.service().empty()) return absl::OkStatus();
  KEEL_RETURN_IF_ERROR(CheckName("service name", given.service()));
  // The name begins the instance's endpoint key.
  if (given.service().find('/') != std::string::npos) {
    return absl::InvalidArgumentError(
        absl::StrCat("Invalid service name '", given.service(), "': leave out the slash"));
  }
  if (given.port() > UINT16_MAX) return absl::InvalidArgumentError(absl::StrCat("Invalid port ", given.port()));
  return CheckName("service ID", given.id());
}

}  // namespace

consulpb::Registration ReadNode(Overlay& keys, const std::string& node) {
  auto record = keys.Load<consulpb::Registration>(RegistrationKey(node, "")).value_or(consulpb::Registration());
  record.set_node(node);
  return record;
}

std::optional<consulpb::Registration> OwnerOfCheck(Overlay& keys, const std::string& node, const std::string& check) {
  const std::optional<Overlay::Stored> id = keys.Get(CheckOwnerKey(node, check));
  if (!id.has_value()) return std::nullopt;
  auto owner = keys.Load<consulpb::Registration>(RegistrationKey(node, id->value));
  if (!owner.has_value() || owner->id() != id->value || FindCheck(*owner, check) == nullptr) return std::nullopt;
  return owner;
}

const consulpb::Check* FindCheck(const consulpb::Registration& owner, const std::string& id) {
  for (const consulpb::Check& check : owner.checks()) {
    if (check.id() == id) return &check;
  }
  return nullptr;
}

const consulpb::Check& WorstCheck(const consulpb::Registration& instance, const consulpb::Registration& node) {
  const consulpb::Check* worst = &consulpb::Check::default_instance();
  for (const auto* owner : {&instance, &node}) {
    for (const consulpb::Check& check : owner->checks()) {
      if (std::pair(check.health(), check.is_retained()) > std::pair(worst->health(), worst->is_retained()))
        worst = &check;
    }
  }
  return *worst;
}

const std::string& HostOf(const consulpb::Registration& instance, const consulpb::Registration& node) {
  if (!instance.address().empty()) return instance.address();
  return node.address().empty() ? node.node() : node.address();
}

Needs NeedsOf(Access access, const consulpb::Registration& registration) {
  if (registration.id().empty()) return NeedsOfKey(access, kNodeRightsPrefix + registration.node());
  const PublicPrefixes prefixes(registration.service());
  Needs needs = NeedsOfPrefix(access, prefixes.catalog);
  if (access == Access::kRead) return needs;
  needs.Add(NeedsOfPrefix(access, prefixes.endpoints));
  if (!prefixes.core_dns.empty()) needs.Add(NeedsOfPrefix(access, prefixes.core_dns));
  return needs;
}

absl::Status Validate(const consulpb::Add& add, uint32_t version) {
  KEEL_RETURN_IF_ERROR(CheckHost("node", add.node(), version));
  if (add.registrations_size() + add.checks_size() > kAddedMax) {
    return absl::InvalidArgumentError(absl::StrCat("the request has more than ", kAddedMax, " instances and checks"));
  }
  for (const consulpb::Registration& given : add.registrations())
    KEEL_RETURN_IF_ERROR(CheckRegistration(given, version));
  for (const consulpb::Check& check : add.checks()) {
    KEEL_RETURN_IF_ERROR(CheckName("check ID", check.id()));
    if (check.probe().runs_on_agent() && version < kAgentRulesVersion)
      return absl::InvalidArgumentError("Invalid check: an agent needs the cluster version 0.4");
    if (check.id() == kSerfHealth && (version < kAgentRulesVersion || !check.service_id().empty()))
      return absl::InvalidArgumentError("Invalid check: serfHealth is built in; choose another ID");
    if (check.kind() >= consulpb::Check::TTL && (check.period_ms() == 0 || check.period_ms() > kPeriodMsMax)) {
      return absl::InvalidArgumentError("Invalid check: its TTL or interval must be between 1ms and ten years");
    }
  }
  return absl::OkStatus();
}

bool IsHost(const std::string& address) {
  return std::ranges::all_of(
      address, [](unsigned char c) { return absl::ascii_isalnum(c) || c == '.' || c == ':' || c == '-' || c == '_'; });
}

const char* HealthName(consulpb::Health health) {
  return health == consulpb::PASSING ? "passing" : health == consulpb::WARNING ? "warning" : "critical";
}

}  // namespace keel::server::consul
