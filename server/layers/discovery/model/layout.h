#pragma once

// The keys under which the data of Consul's and Eureka's clients is stored (README.md).

#include <string>
#include <string_view>

#include "records/service.h"

namespace keel::server::consul {

inline constexpr char kKvPrefix[] = "/consul/";
inline constexpr char kPrivatePrefix[] = "/keel/consul/";
inline constexpr char kSidePrefix[] = "/keel/consul/sides/";
inline constexpr char kDelayPrefix[] = "/keel/consul/delays/";
inline constexpr char kSpentKey[] = "/keel/consul/spent";
inline constexpr char kSessionPrefix[] = "/keel/consul/sessions/";
inline constexpr char kHeldPrefix[] = "/keel/consul/held/";
inline constexpr char kRegistrationPrefix[] = "/keel/consul/catalog/";
inline constexpr char kNodePrefix[] = "/keel/consul/catalog/nodes/";
inline constexpr char kInstancesPrefix[] = "/keel/consul/catalog/instances/";
inline constexpr char kCheckOwnerPrefix[] = "/keel/consul/checks/";
inline constexpr char kUnfinishedPrefix[] = "/keel/consul/unfinished/";
inline constexpr char kDeparturePrefix[] = "/keel/consul/departures/";
inline constexpr const auto& kPublicPrefix = records::kServiceCatalog;
// No key is stored below this prefix. The rights to PREFIX + NODE are the rights to the node.
inline constexpr char kNodeRightsPrefix[] = "/keel/nodes/";

// The lease of a node's agent is a TTL check of this id. On a node that has no such check, it counts as passing.
inline constexpr char kSerfHealth[] = "serfHealth";
// This is the origin of what catalog/register has put on an agent's node.
inline constexpr char kCatalogOrigin[] = "catalog";

// Makes a name one part of a key, by escaping '%', '/' and '#'.
std::string Escape(std::string_view name);
std::string Unescape(std::string_view part);

inline std::string SessionKey(std::string_view id) { return kSessionPrefix + Escape(id); }
inline std::string HeldPrefix(std::string_view session) { return kHeldPrefix + Escape(session) + "/"; }
inline std::string BoundPrefix(std::string_view node) { return "/keel/consul/bound/" + Escape(node) + "/"; }
inline std::string BoundPrefix(std::string_view node, std::string_view check) {
  return BoundPrefix(node) + Escape(check) + "/";
}

inline std::string InstancePrefix(std::string_view node) { return kInstancesPrefix + Escape(node) + "/"; }
// An empty `id` names the node's own record.
inline std::string RegistrationKey(std::string_view node, std::string_view id) {
  return id.empty() ? kNodePrefix + Escape(node) : InstancePrefix(node) + Escape(id);
}
inline std::string NodesOfIdPrefix(std::string_view id) { return "/keel/consul/ids/" + Escape(id) + "/"; }
// The value is the name of the node with this ID.
std::string NodeOfUuidKey(const std::string& uuid);
inline std::string CheckOwnerKey(std::string_view node, std::string_view check) {
  return kCheckOwnerPrefix + Escape(node) + "/" + Escape(check);
}

// A lease key is on the lease of a session or of a TTL check. It disappears when the time is up.
inline std::string LeaseKey(const std::string& record_key, std::string_view check = "") {
  return record_key + "#" + Escape(check);
}
inline std::string_view RecordKeyOf(std::string_view key) { return key.substr(0, key.find('#')); }
inline bool IsLeaseKey(std::string_view key) { return RecordKeyOf(key).size() < key.size(); }

}  // namespace keel::server::consul
