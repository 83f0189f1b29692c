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

namespace keel::server::dns {
namespace {

// Returns an empty string if `host` is no IP address.
std::string AddressBytes(const std::string& host) {
  char bytes[sizeof(in6_addr)];
  if (inet_pton(AF_INET, host.c_str(), bytes) == 1) return {bytes, sizeof(in_addr)};
  return {bytes, inet_pton(AF_INET6, host.c_str(), bytes) == 1 ? sizeof bytes : 0};
}

Type TypeOfAddress(const std::string& address) { return address.size() == sizeof(in_addr) ? Type::kA : Type::kAaaa; }

bool Asks(const Query& query, Type type) { return query.type == type || query.type == Type::kAny; }

bool HasTag(const CatalogInstance& instance, const std::string& tag) {
  return tag.empty() || std::ranges::any_of(instance.metadata, [&tag](const auto& pair) {
           return absl::EqualsIgnoreCase(tag, absl::StrCat(pair.first, pair.second.empty() ? "" : "-", pair.second));
         });
}

// Its target is empty if the instance's host is neither an address nor a name.
Record SrvOf(const CatalogInstance& instance, const Subject& subject) {
  // The scale is that of the records for CoreDNS.
  Record record{.type = Type::kSrv,
                .address = AddressBytes(instance.host),
                .port = instance.port,
                .weight = static_cast<uint16_t>(std::lround(std::clamp<double>(instance.weight * 100, 1, UINT16_MAX)))};
  record.target = record.address.empty() ? HostLabels(instance.host) : subject.address_zone;
  if (!record.address.empty()) record.target.insert(record.target.begin(), absl::BytesToHexString(record.address));
  return record;
}

Reply ResolveService(const Query& query, const Subject& subject, std::vector<const CatalogInstance*> instances,
                     Random* random) {
  Reply reply{.rcode = Rcode::kNxDomain, .zone = subject.zone};
  std::set<std::string> addresses;
  std::set<std::pair<std::string_view, uint16_t>> endpoints;
  Labels alias;
  // One answer too many makes the encoder set the TC bit.
  for (size_t i = 0; i < instances.size() && reply.answers.size() <= AnswersMax(query); ++i) {
    std::swap(instances[i], instances[i + random->Below(instances.size() - i)]);
    if (!HasTag(*instances[i], subject.tag)) continue;
    Record srv = SrvOf(*instances[i], subject);
    if (srv.target.empty()) continue;
    reply.rcode = Rcode::kOk;
    if (query.type == Type::kSrv) {
      // Several registrations may share an address and a port.
      if (endpoints.emplace(instances[i]->host, srv.port).second) reply.answers.push_back(std::move(srv));
    } else if (srv.address.empty()) {
      alias = srv.target;
    } else if (addresses.insert(srv.address).second && Asks(query, TypeOfAddress(srv.address))) {
      reply.answers.push_back({.type = TypeOfAddress(srv.address), .address = srv.address});
    }
  }
  // A name has either addresses or one alias.
  if (addresses.empty() && !alias.empty()) reply.answers.push_back({.type = Type::kCname, .target = alias});
  return reply;
}

// No failure becomes NXDOMAIN, which would make clients drop the instances that they know.
Rcode RcodeOf(const absl::Status& failure) {
  const bool is_refusal =
      absl::IsPermissionDenied(failure) || absl::IsResourceExhausted(failure) || failure == errors::kUserNameEmpty();
  return is_refusal ? Rcode::kRefused : Rcode::kServFail;
}

}  // namespace

Reply Resolve(const Query& query, const Zones& zones, FindInstances find, Random* random) {
  if (query.objection != Rcode::kOk) return {.rcode = query.objection};
  const Subject subject = SubjectOf(query.name, zones);
  Reply reply{.zone = subject.zone};
  switch (subject.kind) {
    case Subject::Kind::kForeign:
      reply.rcode = Rcode::kRefused;
      break;
    case Subject::Kind::kNothing:
      reply.rcode = Rcode::kNxDomain;
      break;
    case Subject::Kind::kApex:
      if (Asks(query, Type::kSoa)) reply.answers.push_back({.type = Type::kSoa});
      break;
    case Subject::Kind::kBranch:
      break;
    case Subject::Kind::kAddress:
      if (const Type type = TypeOfAddress(subject.address); Asks(query, type)) {
        reply.answers.push_back({.type = type, .address = subject.address});
      }
      break;
    case Subject::Kind::kService: {
      auto instances = find(subject.service);
      if (!instances.ok()) return {.rcode = RcodeOf(instances.status())};
      return ResolveService(query, subject, *std::move(instances), random);
    }
  }
  return reply;
}

}  // namespace keel::server::dns
