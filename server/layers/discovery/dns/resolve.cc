#include "server/layers/discovery/dns/resolve.h"

#include <arpa/inet.h>
#include <algorithm>
#include <cmath>
#include <set>
#include <utility>
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/errors.h"
#include "base/status_macros.h"
#include "server/layers/discovery/model/identity.h"
#include "server/layers/discovery/services/servers.h"

namespace keel::server::dns {
namespace {

// A query follows this many host names that lie in the served zones.
constexpr int kAliasesMax = 8;

// Returns an empty string if `host` is no IP address.
std::string AddressBytes(const std::string& host) {
  char bytes[sizeof(in6_addr)];
  if (inet_pton(AF_INET, host.c_str(), bytes) == 1) return {bytes, sizeof(in_addr)};
  return {bytes, inet_pton(AF_INET6, host.c_str(), bytes) == 1 ? sizeof bytes : 0};
}

Type TypeOfAddress(const std::string& address) { return address.size() == sizeof(in_addr) ? Type::kA : Type::kAaaa; }

// Returns the bytes of `second_host` if the query asks for its IP version, and otherwise `first`.
std::string AddressFor(Type asked, const std::string& first, const std::string& second_host) {
  if (second_host.empty() || TypeOfAddress(first) == asked) return first;
  const std::string second = AddressBytes(second_host);
  return !second.empty() && TypeOfAddress(second) == asked ? second : first;
}

bool Asks(Type asked, Type type) { return asked == type || asked == Type::kAny; }

bool IsConsuls(const Subject& subject) { return subject.zone.back() == "consul"; }

// In Consul's domain a registration has only its own tags, as in Consul's API. Otherwise its meta data counts too.
bool AnyTag(const CatalogInstance& instance, const Subject& subject,
            absl::FunctionRef<bool(const std::string&)> matches) {
  if (std::ranges::any_of(instance.tags, matches)) return true;
  if (instance.is_registered && IsConsuls(subject)) return false;
  return std::ranges::any_of(instance.metadata, [&matches](const auto& pair) {
    if (pair.second.empty()) return matches(pair.first);
    return matches(pair.first + "-" + pair.second) || matches(pair.first + "=" + pair.second);
  });
}

// The library's weights may be fractions, so they count a hundredfold, as far as the largest still fits.
double WeightScale(const std::vector<const CatalogInstance*>& instances, const Subject& subject) {
  if (IsConsuls(subject) && std::ranges::all_of(instances, &CatalogInstance::is_registered)) return 1;
  double largest = 1;
  for (const CatalogInstance* instance : instances) largest = std::max(largest, instance->weight);
  return std::min(100.0, UINT16_MAX / largest);
}

class Resolution {
 public:
  Resolution(const Zones& zones, const Directory& directory, size_t answers_max, Random* random)
      : zones_(zones), directory_(directory), answers_max_(answers_max), random_(*random) {}

  // Also follows a CNAME, and finds the addresses of SRV targets, within the zones (RFC 1034, section 4.3.2).
  absl::StatusOr<Reply> Answer(const Labels& name, Type type) {
    KEEL_ASSIGN_OR_RETURN(Reply reply, Lookup(SubjectOf(name, zones_), type));
    for (const Record& record : reply.answers) {
      if (record.type != Type::kSrv || !record.address.empty()) continue;
      if (std::vector<Record> found = Follow(record.target, Type::kAny); !found.empty()) {
        std::erase_if(found, [](const Record& each) { return each.address.empty(); });
        reply.additional[record.target] = std::move(found);
      }
    }
    if (reply.answers.empty() || reply.answers[0].type != Type::kCname || Asks(type, Type::kCname)) return reply;
    followed_.insert(name);
    for (Record& record : Follow(reply.answers[0].target, type)) reply.answers.push_back(std::move(record));
    return reply;
  }

 private:
  std::vector<Record> Follow(const Labels& name, Type type) {
    if (SubjectOf(name, zones_).zone.empty() || std::ssize(followed_) >= kAliasesMax || !followed_.insert(name).second)
      return {};
    std::vector<Record> records = Answer(name, type).value_or(Reply()).answers;
    for (Record& record : records) {
      if (record.owner.empty()) record.owner = name;
    }
    return records;
  }

  absl::StatusOr<Reply> Lookup(const Subject& subject, Type type) {
    Reply reply{.zone = subject.zone};
    switch (subject.kind) {
      case Subject::Kind::kForeign:
        return Reply{.rcode = Rcode::kRefused};
      case Subject::Kind::kOtherDatacenter:
        return Reply{.rcode = Rcode::kServFail};
      case Subject::Kind::kNothing:
        reply.rcode = Rcode::kNxDomain;
        break;
      case Subject::Kind::kApex:
        if (type == Type::kNs) return NameServers(subject);
        if (Asks(type, Type::kSoa)) reply.answers.push_back({.type = Type::kSoa});
        break;
      case Subject::Kind::kBranch:
        break;
      case Subject::Kind::kAddress:
        AddAddress(subject.address, type, &reply);
        break;
      case Subject::Kind::kService:
        return Service(subject, type);
      case Subject::Kind::kNode:
        return Node(subject, type);
      case Subject::Kind::kReverse:
        return type == Type::kPtr ? Reverse(subject.address) : Reply{.rcode = Rcode::kRefused};
    }
    return reply;
  }

  static void AddAddress(const std::string& address, Type type, Reply* reply) {
    if (Asks(type, TypeOfAddress(address)))
      reply->answers.push_back({.type = TypeOfAddress(address), .address = address});
  }

  // Returns no labels if that is no host name.
  Labels ConsulName(const std::string& name, const char* kind) const {
    return HostLabels(absl::StrCat(name, ".", kind, ".", zones_.datacenter, ".consul"));
  }

  // Its target is empty if the instance's host is neither an address nor a name.
  Record SrvOf(const CatalogInstance& instance, const Subject& subject, double scale) const {
    const double weight = instance.weight == 0 ? 0 : std::clamp<double>(instance.weight * scale, 1, UINT16_MAX);
    Record record{.type = Type::kSrv,
                  .address = AddressBytes(instance.host),
                  .port = instance.port,
                  .weight = static_cast<uint16_t>(std::lround(weight))};
    if (record.address.empty()) {
      record.target = HostLabels(instance.host);
      return record;
    }
    if (IsConsuls(subject) && !instance.node.empty()) record.target = ConsulName(instance.node, "node");
    if (!record.target.empty()) return record;
    record.target = subject.address_zone;
    record.target.insert(record.target.begin(), absl::BytesToHexString(record.address));
    return record;
  }

  absl::StatusOr<Reply> Service(const Subject& subject, Type type) {
    KEEL_ASSIGN_OR_RETURN(std::vector<const CatalogInstance*> instances, directory_.usable(subject.service));
    const double scale = WeightScale(instances, subject);
    Reply reply{.rcode = Rcode::kNxDomain, .zone = subject.zone};
    const auto is_tag = [&](const std::string& tag) {
      // The name "2.web" has no records, but it exists if "v1.2.web" does.
      if (absl::EndsWithIgnoreCase(tag, "." + subject.tag)) reply.rcode = Rcode::kOk;
      return absl::EqualsIgnoreCase(tag, subject.tag);
    };
    std::set<std::string> addresses;
    std::set<std::pair<std::string_view, uint16_t>> endpoints;
    Labels alias;
    // One answer too many makes the encoder set the TC bit.
    for (size_t i = 0; i < instances.size() && reply.answers.size() <= answers_max_; ++i) {
      std::swap(instances[i], instances[i + random_.Below(instances.size() - i)]);
      if (!subject.tag.empty() && !AnyTag(*instances[i], subject, is_tag)) continue;
      Record srv = SrvOf(*instances[i], subject, scale);
      if (srv.target.empty()) continue;
      reply.rcode = Rcode::kOk;
      if (type == Type::kSrv) {
        // Several registrations may share an address and a port.
        if (endpoints.emplace(instances[i]->host, srv.port).second) reply.answers.push_back(std::move(srv));
      } else if (srv.address.empty()) {
        alias = srv.target;
      } else if (const std::string address = AddressFor(type, srv.address, instances[i]->second_host);
                 addresses.insert(address).second) {
        AddAddress(address, type, &reply);
      }
    }
    // A name has either addresses or one alias.
    if (addresses.empty() && !alias.empty()) reply.answers.push_back({.type = Type::kCname, .target = alias});
    return reply;
  }

  absl::StatusOr<Reply> NameServers(Subject apex) {
    apex.service = consul::kServersService;
    KEEL_ASSIGN_OR_RETURN(Reply servers, Service(apex, Type::kSrv));
    Reply reply{.zone = apex.zone};
    for (Record& record : servers.answers) {
      record.type = Type::kNs;
      if (std::ranges::count(reply.answers, record.target, &Record::target) == 0) reply.answers.push_back(record);
    }
    return reply;
  }

  absl::StatusOr<std::optional<CatalogNode>> NodeByNameOrId(const std::string& text) const {
    KEEL_ASSIGN_OR_RETURN(auto node, directory_.node([&](const CatalogNode& each) { return each.name == text; }));
    if (node.has_value()) return node;
    const auto has_id = [&](const CatalogNode& each) {
      return consul::AbbreviatesNodeId(text, each.id) && (!node.has_value() || each.name != node->name);
    };
    KEEL_ASSIGN_OR_RETURN(node, directory_.node(has_id));
    if (!node.has_value()) return node;
    KEEL_ASSIGN_OR_RETURN(const auto second, directory_.node(has_id));
    return second.has_value() ? std::nullopt : node;
  }

  absl::StatusOr<Reply> Node(const Subject& subject, Type type) const {
    Reply reply{.zone = subject.zone};
    KEEL_ASSIGN_OR_RETURN(auto node, NodeByNameOrId(subject.node));
    // A caller's node is its address, and has no record.
    if (!node.has_value() && !AddressBytes(subject.node).empty()) node = CatalogNode{subject.node, subject.node};
    if (!node.has_value()) {
      const std::string suffix = "." + subject.node;
      KEEL_ASSIGN_OR_RETURN(node,
                            directory_.node([&](const CatalogNode& each) { return each.name.ends_with(suffix); }));
      if (!node.has_value() && suffix.find_first_not_of(".0123456789") != std::string::npos)
        reply.rcode = Rcode::kNxDomain;
      return reply;
    }
    if (const std::string address = AddressBytes(node->host); !address.empty()) {
      AddAddress(AddressFor(type, address, node->second_host), type, &reply);
    } else if (const Labels alias = HostLabels(node->host); !alias.empty() && type != Type::kTxt) {
      reply.answers.push_back({.type = Type::kCname, .target = alias});
      return reply;
    }
    if (!Asks(type, Type::kTxt)) return reply;
    for (const auto& [name, value] : node->metadata)
      reply.answers.push_back(
          {.type = Type::kTxt, .text = name.starts_with("rfc1035-") ? value : absl::StrCat(name, "=", value)});
    return reply;
  }

  absl::StatusOr<Reply> Reverse(const std::string& address) const {
    char host[INET6_ADDRSTRLEN] = "";
    inet_ntop(TypeOfAddress(address) == Type::kA ? AF_INET : AF_INET6, address.data(), host, sizeof host);
    KEEL_ASSIGN_OR_RETURN(const auto node, directory_.node([&](const CatalogNode& each) { return each.host == host; }));
    Labels target = node.has_value() ? ConsulName(node->name, "node") : Labels();
    if (target.empty()) {
      KEEL_ASSIGN_OR_RETURN(const std::string service, directory_.service_at(host));
      target = ConsulName(service, "service");
    }
    if (target.empty()) return Reply{.rcode = Rcode::kRefused};  // Another server may know the address.
    return Reply{.zone = {"arpa"}, .answers = {{.type = Type::kPtr, .target = target}}};
  }

  const Zones& zones_;
  const Directory& directory_;
  const size_t answers_max_;
  Random& random_;
  std::set<Labels> followed_;
};

// No failure becomes NXDOMAIN, which would make clients drop the instances that they know.
Rcode RcodeOf(const absl::Status& failure) {
  const bool is_refusal =
      absl::IsPermissionDenied(failure) || absl::IsResourceExhausted(failure) || failure == errors::kUserNameEmpty();
  return is_refusal ? Rcode::kRefused : Rcode::kServFail;
}

}  // namespace

Reply Resolve(const Query& query, const Zones& zones, const Directory& directory, Random* random) {
  if (query.objection != Rcode::kOk) return {.rcode = query.objection};
  absl::StatusOr<Reply> reply = Resolution(zones, directory, AnswersMax(query), random).Answer(query.name, query.type);
  return reply.ok() ? *std::move(reply) : Reply{.rcode = RcodeOf(reply.status())};
}

}  // namespace keel::server::dns
