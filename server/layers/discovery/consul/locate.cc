#include "server/layers/discovery/consul/locate.h"

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "base/string_view.h"
#include "server/layers/discovery/model/departures.h"
#include "server/layers/discovery/model/identity.h"
#include "server/layers/discovery/model/layout.h"
#include "server/layers/discovery/model/registrations.h"

namespace keel::server::consul {
namespace {

// Chooses among the instances on other nodes than the caller's.
class InstanceChoice {
 public:
  InstanceChoice(const ApiCall& call, rest::Reading& reading, Effect effect)
      : call_(call), reading_(reading), effect_(effect), host_(HostOf({}, ReadNode(reading.keys(), call.node))) {}

  // Returns false once no further instance can matter. `is_named` says that the request's id may name the instance.
  bool Offer(const consulpb::Registration& instance, bool is_named) {
    const consulpb::Registration node = ReadNode(reading_.keys(), instance.node());
    if (instance.id().empty() || !instance.eureka().empty() || !(IsCallersNode(node) || AwaitsItsProgram(instance)))
      return true;
    // What another team has registered must neither stand in the way nor show.
    const bool may_write = reading_.Authorize(NeedsOf(Access::kWrite, instance)).ok();
    if (!may_write && !reading_.Authorize(NeedsOf(Access::kRead, instance)).ok()) return true;
    if (may_write && HostOf(instance, node) == host_ && (host_ != "127.0.0.1" || instance.node() == host_)) {
      at_caller_ = instance.node();
      return false;
    }
    if (call_.is_agent || instance.address().empty()) return true;
    std::optional<std::string>& found = may_write ? writable_ : readable_;
    found = !found.has_value() && is_named && HasOwnId(reading_.keys(), instance) && !MayMeanPredecessor(instance)
                ? instance.node()
                : "";
    return true;
  }

  // Returns an empty string if the choice would be a guess.
  std::string node() const { return at_caller_.value_or(writable_.value_or(readable_.value_or(call_.node))); }

 private:
  // The addresses of a NAT pool take turns, so a former manager's heartbeats still count.
  bool MayMeanPredecessor(const consulpb::Registration& instance) const {
    const FormerRole role = FormerRoleOf(reading_.keys(), instance, call_.node);
    return role == FormerRole::kHost || (role == FormerRole::kManager && effect_ == Effect::kMayWithdraw);
  }

  const ApiCall& call_;
  rest::Reading& reading_;
  const Effect effect_;
  const std::string host_;
  std::optional<std::string> at_caller_;
  std::optional<std::string> writable_;
  std::optional<std::string> readable_;
};

// Returns `name` as a key below `prefix` spells it, or unchanged if there is none.
std::string SpellingBelow(Overlay& keys, const std::string& prefix, const std::string& name) {
  std::string found = name;
  keys.ForEach(prefix, [&found, wanted = Escape(name)](std::string_view stored) {
    if (!absl::EqualsIgnoreCase(ToAbsl(stored), wanted)) return true;
    found = Unescape(stored);
    return false;
  });
  return found;
}

}  // namespace

absl::StatusOr<std::string> NodeOfInstance(const ApiCall& call, rest::Reading& reading, const std::string& id,
                                           Effect effect) {
  if (id.empty() || reading.keys().Has(RegistrationKey(call.node, id))) return call.node;
  InstanceChoice choice(call, reading, effect);
  ForEachWithId(reading.keys(), id, [&choice](const auto& each) { return choice.Offer(each, /*is_named=*/true); });
  if (!choice.node().empty()) return choice.node();
  return absl::NotFoundError(absl::StrCat("Unknown service ID \"", id, "\" on the node ", call.node,
                                          ". Another host has it, but several may use that ID; ask from that host, or "
                                          "use catalog/deregister or `keelctl service drain`"));
}

std::string NodeOfCheck(const ApiCall& call, rest::Reading& reading, const std::string& check, Effect effect) {
  Overlay& keys = reading.keys();
  if (keys.Has(CheckOwnerKey(call.node, check))) return call.node;
  InstanceChoice choice(call, reading, effect);
  bool is_found = false;
  const auto offer = [&](const consulpb::Registration& owner) {
    if (FindCheck(owner, check) == nullptr) return true;
    is_found = true;
    // Hosts that register themselves may all call their check "alive", even if their instances' ids differ.
    return choice.Offer(owner, absl::StrContains(check, owner.id()) || owner.address() != owner.node());
  };
  if (constexpr std::string_view kDefault = "service:"; check.starts_with(kDefault)) {
    const std::string id = check.substr(kDefault.size());
    ForEachWithId(keys, id, offer);
    if (!is_found) ForEachWithId(keys, id.substr(0, id.rfind(':')), offer);
  }
  const std::string suffix = "/" + Escape(check);
  if (!is_found) {
    keys.ForEach(kCheckOwnerPrefix, [&](std::string_view name) {
      if (!name.ends_with(suffix)) return true;
      const auto owner = OwnerOfCheck(keys, Unescape(name.substr(0, name.find('/'))), check);
      return !owner.has_value() || offer(*owner);
    });
  }
  return choice.node().empty() ? call.node : choice.node();
}

std::string StoredNodeName(rest::Reading& reading, const std::string& name) {
  return reading.keys().Has(RegistrationKey(name, "")) ? name : SpellingBelow(reading.keys(), kNodePrefix, name);
}

std::string StoredInstanceId(rest::Reading& reading, const std::string& node, const std::string& id) {
  if (id.empty() || reading.keys().Has(RegistrationKey(node, id))) return id;
  return SpellingBelow(reading.keys(), InstancePrefix(node), id);
}

absl::Status CheckNodeName(rest::Reading& reading, const consulpb::Add& add) {
  const std::string id = NodeIdIn(add);
  if (id.empty() || add.keeps_node()) return absl::OkStatus();
  const consulpb::Registration stored = ReadNode(reading.keys(), add.node());
  const consulpb::Check* const health = FindCheck(stored, kSerfHealth);
  if (stored.node_uuid().empty() || absl::EqualsIgnoreCase(id, stored.node_uuid()) || health == nullptr ||
      health->health() == consulpb::CRITICAL)
    return absl::OkStatus();
  KEEL_RETURN_IF_ERROR(reading.Authorize(NeedsOfKey(Access::kWrite, kNodeRightsPrefix + add.node())));
  return absl::FailedPreconditionError(absl::StrCat("Node name ", add.node(), " is reserved by node ",
                                                    stored.node_uuid(), "; deregister that node first"));
}

std::string NodeToInherit(rest::Reading& reading, const consulpb::Add& add) {
  Overlay& keys = reading.keys();
  if (!ReadNode(keys, add.node()).agent().empty()) return "";
  const auto had_name = [&](const std::string& node) {
    return absl::EqualsIgnoreCase(ReadNode(keys, node).imported_name(), add.node()) &&
           reading.Authorize(NeedsOfKey(Access::kWrite, kNodeRightsPrefix + ReadNode(keys, node).imported_name())).ok();
  };
  const std::string& address = add.registrations(0).address();
  if (had_name(address)) return address;
  for (const std::string& node : keys.Below(kNodePrefix)) {
    if (IpAddress::Parse(node).has_value() && had_name(node)) return node;
  }
  // An agent may claim any address.
  return reading.Authorize(NeedsOfKey(Access::kWrite, kNodeRightsPrefix + address)).ok() ? address : "";
}

}  // namespace keel::server::consul
