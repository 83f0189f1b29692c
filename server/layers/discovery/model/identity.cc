#include "server/layers/discovery/model/identity.h"

#include <algorithm>
#include <set>
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "base/ip_address.h"
#include "server/layers/discovery/model/departures.h"
#include "server/layers/discovery/model/layout.h"
#include "server/layers/discovery/model/maintenance.h"
#include "server/layers/discovery/model/public_records.h"
#include "server/layers/discovery/model/registrations.h"

namespace keel::server::consul {
namespace {

// A command looks at this many instances of one id, so the number is part of its effect.
constexpr int kNamesakesMax = 16;
constexpr size_t kShortNodeIdDigits = 8;
constexpr char kSharedIdMark[] = "shared";

bool IsLoopbackHost(const std::string& host) {
  const std::optional<IpAddress> address = IpAddress::Parse(host);
  return address.has_value() ? address->is_loopback() : host == "localhost";
}

std::string LettersAndDigits(std::string text) {
  std::erase_if(text, absl::ascii_ispunct);
  return absl::AsciiStrToLower(text);
}

// The default ids of Consul and of Spring are the same on every host.
bool HasDefaultId(const consulpb::Registration& instance) {
  const std::string id = LettersAndDigits(instance.id());
  const std::string name = LettersAndDigits(instance.service());
  return id == name || id == absl::StrCat(name, instance.port());
}

std::string HostOfInstance(Overlay& keys, const consulpb::Registration& instance) {
  return HostOf(instance, ReadNode(keys, instance.node()));
}

std::vector<consulpb::Registration> FirstNamesakes(Overlay& keys, const std::string& id) {
  std::vector<consulpb::Registration> found;
  ForEachWithId(keys, id, [&found](const consulpb::Registration& each) {
    found.push_back(each);
    return std::ssize(found) < kNamesakesMax;
  });
  return found;
}

// Version 0.3 has accepted any text as a node's ID, and several nodes may share one by mistake.
std::string UuidOfNode(const consulpb::Registration& node) {
  std::string form = node.node_uuid();
  std::ranges::replace_if(form, absl::ascii_isxdigit, '0');
  return form == "00000000-0000-0000-0000-000000000000" ? node.node_uuid() : "";
}

std::string IndexedNode(Overlay& keys, const std::string& uuid) {
  return keys.Get(NodeOfUuidKey(uuid)).value_or(Overlay::Stored()).value;
}

}  // namespace

bool IsCallersNode(const consulpb::Registration& node) {
  return node.agent().empty() && IpAddress::Parse(node.node()).has_value();
}

bool IsFromAgent(const consulpb::Registration& instance) {
  return !instance.origin().empty() && instance.origin() != kCatalogOrigin;
}

bool IsImportedNode(const consulpb::Registration& node) {
  // Version 0.3 has left no other mark than a name that is the node's address.
  return IsCallersNode(node) &&
         (!node.imported_name().empty() || (!node.has_unique_identity() && node.address() == node.node()));
}

bool AwaitsItsProgram(const consulpb::Registration& instance) {
  return std::any_of(instance.checks().begin(), instance.checks().end(),
                     [](const auto& check) { return check.is_imported(); });
}

void MarkImportedChecks(Overlay& keys, consulpb::Registration* instance) {
  if (instance->id().empty() || instance->has_unique_identity() || !IsImportedNode(ReadNode(keys, instance->node())))
    return;
  for (consulpb::Check& check : *instance->mutable_checks()) {
    if (check.kind() == consulpb::Check::FIXED && !IsMaintenance(check)) check.set_is_imported(true);
  }
}

void ForEachWithId(Overlay& keys, const std::string& id, absl::FunctionRef<bool(const consulpb::Registration&)> visit) {
  keys.ForEach(NodesOfIdPrefix(id), [&](std::string_view node) {
    const auto instance = keys.Load<consulpb::Registration>(RegistrationKey(Unescape(node), id));
    return !instance.has_value() || visit(*instance);
  });
}

std::vector<std::string> NodesOfTwins(Overlay& keys, const consulpb::Registration& instance,
                                      const consulpb::Registration& node) {
  const std::string& host = HostOf(instance, node);
  std::vector<consulpb::Registration> candidates = FirstNamesakes(keys, instance.id());
  // If many hosts share the id, the address finds the twin.
  if (const auto listed = ReadListing(keys, PublicPrefixes(instance.service()).catalog + PublicAddress(instance, node)))
    candidates.push_back(listed->instance);
  std::vector<std::string> nodes;
  for (const consulpb::Registration& other : candidates) {
    if (other.node() == node.node() || other.id() != instance.id() || !other.eureka().empty() ||
        !absl::EqualsIgnoreCase(other.service(), instance.service()))
      continue;
    // A loopback address means something else on each machine.
    if (IsLoopbackHost(host) && other.node() != HostOf(node, node) &&
        !(IsLoopbackHost(other.node()) && IsLoopbackHost(HostOf(node, node))))
      continue;
    if ((IsCallersNode(ReadNode(keys, other.node())) || AwaitsItsProgram(other)) &&
        HostOfInstance(keys, other) == host && std::ranges::count(nodes, other.node()) == 0)
      nodes.push_back(other.node());
  }
  return nodes;
}

void MarkNamesakes(Overlay& keys, const consulpb::Registration& removed) {
  for (const consulpb::Registration& other : FirstNamesakes(keys, removed.id())) {
    if (absl::EqualsIgnoreCase(other.service(), removed.service()) && HasOwnId(keys, other) &&
        other.address() != HostOfInstance(keys, removed))
      keys.Put(NodesOfIdPrefix(other.id()) + Escape(other.node()), kSharedIdMark);
  }
}

void NoteFormerOwners(Overlay& keys, const consulpb::Registration& instance, const std::string& caller) {
  if (!instance.eureka().empty() || HasDefaultId(instance)) return;
  const consulpb::Registration node = ReadNode(keys, instance.node());
  const std::string& host = HostOf(instance, node);
  for (const std::string& owner : std::set<std::string>{host, HostOf(node, node), caller}) {
    if (IpAddress::Parse(owner).has_value()) NoteDeparture(keys, instance.id(), host, owner);
  }
}

bool HasOwnId(Overlay& keys, const consulpb::Registration& instance) {
  if (instance.address().empty() || HasDefaultId(instance)) return false;
  return keys.Get(NodesOfIdPrefix(instance.id()) + Escape(instance.node())).value_or(Overlay::Stored()).value.empty();
}

std::string NodeIdIn(const consulpb::Add& add) {
  for (const consulpb::Registration& given : add.registrations()) {
    if (given.id().empty()) return UuidOfNode(given);
  }
  return "";
}

absl::StatusOr<std::string> NodeRenamedBy(Overlay& keys, const consulpb::Add& add) {
  const std::string uuid = NodeIdIn(add);
  const bool is_from_agent = !uuid.empty() && !add.registrations(0).agent().empty();
  if (uuid.empty() || (!is_from_agent && !ReadNode(keys, add.node()).agent().empty())) return "";
  if (add.keeps_node() && keys.Has(RegistrationKey(add.node(), ""))) return "";
  const std::string name = IndexedNode(keys, uuid);
  if (name.empty() || name == add.node()) return "";
  const consulpb::Registration holder = ReadNode(keys, name);
  // Version 0.3 may have changed the node without the index.
  if (!absl::EqualsIgnoreCase(holder.node_uuid(), uuid)) return "";
  if (holder.agent().empty()) return is_from_agent ? "" : name;
  return absl::FailedPreconditionError("the ID " + uuid +
                                       " is that of an agent's node; give this node another, or none");
}

bool AbbreviatesNodeId(const std::string& text, const std::string& id) {
  if (id.empty() || text.empty() || absl::ascii_tolower(text[0]) != absl::ascii_tolower(id[0])) return false;
  const std::string digits = absl::StrReplaceAll(text, {{"-", ""}});
  return digits.size() >= kShortNodeIdDigits &&
         absl::StartsWithIgnoreCase(absl::StrReplaceAll(id, {{"-", ""}}), digits);
}

void IndexNodeUuid(Overlay& keys, const consulpb::Registration& before, const consulpb::Registration& after) {
  const std::string uuid = IsCallersNode(after) ? "" : UuidOfNode(after);
  if (!before.node_uuid().empty() && before.node_uuid() != uuid &&
      IndexedNode(keys, before.node_uuid()) == before.node())
    keys.Delete(NodeOfUuidKey(before.node_uuid()));
  if (uuid.empty()) return;
  const std::string holder = IndexedNode(keys, uuid);
  if (holder == after.node()) return;
  if (holder.empty() || ReadNode(keys, holder).agent().empty()) keys.Put(NodeOfUuidKey(uuid), after.node());
}

absl::Status CheckAgentClaim(const consulpb::Add& add, const consulpb::Registration& given,
                             const consulpb::Registration& stored, Overlay& keys) {
  if (stored.agent().empty() || stored.agent() == given.agent()) return absl::OkStatus();
  const bool has_same_id = stored.node_uuid() == given.node_uuid();
  const bool has_same_address = stored.address() == given.address();
  const std::string taken = absl::StrCat(kNodeTakenText, add.node(), ", at ", stored.address());
  if (keys.Has(LeaseKey(RegistrationKey(add.node(), ""), kSerfHealth))) {
    if (add.restarts_agent() && has_same_id && has_same_address) return absl::OkStatus();
    return absl::FailedPreconditionError(taken + "; stop it, or choose another --node");
  }
  // The other host may only be cut off, and its instances must not pass for this one's.
  if (has_same_id || has_same_address || keys.Count(InstancePrefix(add.node())) == 0) return absl::OkStatus();
  return absl::FailedPreconditionError(
      taken + ". It is silent, but has instances; if that host is gone, remove the node with /v1/catalog/deregister");
}

}  // namespace keel::server::consul
