#include "server/layers/zookeeper/model/acl.h"

#include <algorithm>
#include "base/ip_address.h"

namespace keel::server::zookeeper {
namespace {

bool IsAnyone(const Identity& who) { return who.scheme == "world" && who.id == "anyone"; }

bool IsSasl(const Identity& who, AclRules rules) { return rules == AclRules::kWithSasl && who.scheme == kSaslScheme; }

// A name with a realm has the form NAME[/HOST]@REALM.
bool IsPrincipal(const std::string& id) {
  const size_t at = id.find('@');
  return at == std::string::npos || (id.find_last_of("/@") == at && std::ranges::count(id, '/') <= 1);
}

bool MayBeNamed(const Identity& who, AclRules rules) {
  if (IsSasl(who, rules)) return IsPrincipal(who.id);
  if (who.scheme == "digest") return std::ranges::count(who.id, ':') == 1 && !who.id.ends_with(':');
  if (who.scheme == "ip") return IpNetworks::Parse({who.id}).ok();
  if (who.scheme == "x509") return who.id.find('=') != std::string::npos;
  return IsAnyone(who);
}

bool Matches(const Identity& named, const Identity& proven, AclRules rules) {
  if (IsSasl(named, rules) && IsSasl(proven, rules) && proven.id == "super") return true;
  if (named.scheme != "ip" || proven.scheme != "ip") return named == proven;
  const absl::StatusOr<IpNetworks> network = IpNetworks::Parse({named.id});
  const std::optional<IpAddress> address = IpAddress::Parse(proven.id);
  return network.ok() && address.has_value() && network->Contains(*address);
}

}  // namespace

std::string PackAcl(const Acl& acl) {
  // ZooKeeper's files may hold an empty ACL, which restricts nothing.
  const bool is_open = acl.empty() || (acl.size() == 1 && acl[0].rights == kAllRights && IsAnyone(acl[0].who));
  return is_open ? "" : Encode(acl);
}

Acl UnpackAcl(std::string_view packed) {
  if (packed.empty()) return {{kAllRights, {"world", "anyone"}}};
  return Decode<Acl>(packed).value_or(Acl());
}

std::optional<std::string> ResolveAcl(const Acl& asked, const Identities& client, AclRules rules) {
  if (asked.empty() || Encode(asked).size() > kAclBytesMax) return std::nullopt;
  Acl acl;
  size_t bytes = sizeof(int32_t);
  for (auto entry = asked.begin(); entry != asked.end(); ++entry) {
    if (std::find(asked.begin(), entry, *entry) != entry) continue;
    const size_t before = acl.size();
    if (MayBeNamed(entry->who, rules)) acl.push_back(*entry);
    for (const Identity& login : client) {
      if (entry->who.scheme == "auth" && (login.scheme == "digest" || login.scheme == "x509" || IsSasl(login, rules)))
        acl.push_back({entry->rights, login});
    }
    for (size_t i = before; i < acl.size(); ++i) bytes += Encode(acl[i]).size();
    if (acl.size() == before || bytes > kAclBytesMax) return std::nullopt;
  }
  return PackAcl(acl);
}

bool Allows(std::string_view packed, const Identities& client, int32_t rights, AclRules rules) {
  if (packed.empty() || std::ranges::count(client, kSuperScheme, &Identity::scheme) > 0) return true;
  return std::ranges::any_of(UnpackAcl(packed), [&](const AclEntry& entry) {
    const auto is_named = [&](const Identity& proven) { return Matches(entry.who, proven, rules); };
    return (entry.rights & rights) != 0 && (IsAnyone(entry.who) || std::ranges::any_of(client, is_named));
  });
}

std::string UserOf(const Identity& who) { return who.scheme == "digest" ? who.id.substr(0, who.id.find(':')) : who.id; }

Acl WithoutHashes(Acl acl) {
  for (AclEntry& entry : acl) {
    if (entry.who.scheme == "digest") entry.who.id = UserOf(entry.who) + ":x";
  }
  return acl;
}

}  // namespace keel::server::zookeeper
