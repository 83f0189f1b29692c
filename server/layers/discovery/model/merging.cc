#include "server/layers/discovery/model/merging.h"

#include <algorithm>
#include <map>
#include <tuple>
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "base/status_macros.h"
#include "server/layers/discovery/model/catalog_editor.h"
#include "server/layers/discovery/model/identity.h"
#include "server/layers/discovery/model/layout.h"
#include "server/layers/discovery/model/maintenance.h"
#include "server/layers/discovery/model/registrations.h"
#include "server/layers/discovery/model/sessions.h"

namespace keel::server::consul {
namespace {

using consulpb::Check;
using consulpb::Registration;

// Twins are two registrations of one instance. The twin that a program still looks after ranks higher.
auto RankOfTwin(const Registration& instance) {
  bool is_checked = false;
  bool is_alive = true;
  for (const Check& check : instance.checks()) {
    if (check.kind() < Check::TTL || check.is_imported()) continue;
    is_checked = true;
    is_alive &= check.health() != consulpb::CRITICAL;
  }
  return std::tuple(!AwaitsItsProgram(instance), is_checked, is_alive, instance.modify_index(), instance.node());
}

bool IsLeftoverNode(Overlay& keys, const Registration& node, const Registration& heir) {
  return absl::EqualsIgnoreCase(node.node(), heir.node()) && node.address() == heir.address() && node.agent().empty() &&
         (!heir.agent().empty() || node.create_index() > heir.create_index()) && heir.create_index() != 0 &&
         CountFallibleBindings(keys, node.node()) == 0;
}

// Gives `heir` those checks of the node that it lacks, as far as it has room.
absl::Status CopyNodeChecks(const Registration& node, const std::string& heir, const CommandContext& context) {
  CatalogEditor editor(context, heir);
  int room = kChecksMax - ReadNode(context.keys, heir).checks_size();
  for (const Check& check : node.checks()) {
    if (context.keys.Has(CheckOwnerKey(heir, check.id())) || room-- <= 0) continue;
    KEEL_RETURN_IF_ERROR(editor.PutCheck(check));
    editor.Restart(check.id());
  }
  return editor.Save();
}

absl::Status RemoveRecord(const std::string& node, const std::string& id, const CommandContext& context) {
  CatalogEditor editor(context, node);
  editor.Edit(id).reset();
  return editor.Save();
}

absl::Status MoveInstance(const Registration& instance, const std::string& heir, const CommandContext& context) {
  KEEL_RETURN_IF_ERROR(RemoveRecord(instance.node(), instance.id(), context));
  CatalogEditor editor(context, heir);
  std::optional<Registration>& record = editor.Edit(instance.id());
  if (record.has_value() && RankOfTwin(*record) > RankOfTwin(instance)) return absl::OkStatus();
  record.emplace(instance).set_node(heir);
  for (const Check& check : instance.checks()) editor.Restart(check.id());
  return editor.Save();
}

// Returns whether `heir` uses the instance's id, or that of one of its checks, for something else.
bool Collides(Overlay& keys, const Registration& instance, const std::string& heir) {
  const auto other = keys.Load<Registration>(RegistrationKey(heir, instance.id()));
  if (other.has_value() && !absl::EqualsIgnoreCase(other->service(), instance.service())) return true;
  return std::any_of(instance.checks().begin(), instance.checks().end(), [&](const Check& check) {
    const std::optional<Overlay::Stored> owner = keys.Get(CheckOwnerKey(heir, check.id()));
    return owner.has_value() && owner->value != instance.id();
  });
}

// Returns the node's first instances that can move to `heir`, as many as one command has work for.
std::vector<Registration> MovableInstances(Overlay& keys, const std::string& node, const std::string& heir) {
  constexpr int64_t kWorkPerMove = 2 << 20;
  std::vector<Registration> found;
  int64_t work = 0;
  keys.ForEach(InstancePrefix(node), [&](std::string_view name) {
    if (IsLeaseKey(name)) return true;
    auto instance = keys.Load<Registration>(InstancePrefix(node) + std::string(name)).value_or(Registration());
    work += kWorkPerInstance + static_cast<int64_t>(instance.ByteSizeLong());
    if (instance.node() == node && !instance.id().empty() && !Collides(keys, instance, heir))
      found.push_back(std::move(instance));
    return work < kWorkPerMove;
  });
  return found;
}

absl::Status RemoveNodeIfEmpty(const std::string& node, const CommandContext& context) {
  return context.keys.Count(InstancePrefix(node)) == 0 ? RemoveRecord(node, "", context) : absl::OkStatus();
}

}  // namespace

absl::Status InheritNode(const std::string& former, const std::string& heir, const CommandContext& context) {
  Registration node = ReadNode(context.keys, former);
  if (!IsCallersNode(node)) return absl::OkStatus();
  // An agent needs no right to the services of its host.
  CommandContext trusted = context;
  trusted.authorize = [](const Needs&) { return absl::OkStatus(); };
  if (!IsImportedNode(node)) {
    auto& checks = *node.mutable_checks();
    checks.erase(std::remove_if(checks.begin(), checks.end(), [](const Check& check) { return !IsMaintenance(check); }),
                 checks.end());
  }
  KEEL_RETURN_IF_ERROR(CopyNodeChecks(node, heir, trusted));
  if (!IsImportedNode(node) || CountFallibleBindings(context.keys, former) > 0) return absl::OkStatus();
  for (const Registration& instance : MovableInstances(context.keys, former, heir)) {
    if (AwaitsItsProgram(instance)) KEEL_RETURN_IF_ERROR(MoveInstance(instance, heir, trusted));
  }
  return RemoveNodeIfEmpty(former, trusted);
}

bool IsLeftoverTwin(Overlay& keys, const Registration& instance) {
  if (instance.has_unique_identity() || !instance.eureka().empty()) return false;
  const Registration node = ReadNode(keys, instance.node());
  if (!IsCallersNode(node)) return false;
  for (const Check& check : instance.checks()) {
    if (keys.Count(BoundPrefix(instance.node(), check.id())) > 0) return false;
  }
  const auto rank = [&keys](Registration record) {
    MarkImportedChecks(keys, &record);
    return RankOfTwin(record);
  };
  return std::ranges::any_of(NodesOfTwins(keys, instance, node), [&](const std::string& other) {
    const auto twin = keys.Load<Registration>(RegistrationKey(other, instance.id()));
    return twin.has_value() && rank(*twin) > rank(instance);
  });
}

consulpb::Request TwinRemoval(const std::string& node, const std::string& id) {
  consulpb::Request request;
  consulpb::Remove& remove = *request.mutable_remove();
  remove.set_node(node);
  remove.set_id(id);
  remove.set_check(kSerfHealth);
  remove.set_merges_twin(true);
  return request;
}

std::vector<consulpb::Request> NodeMergers(Overlay& keys) {
  constexpr size_t kSpellingsMax = 16;
  std::map<std::string, std::vector<std::string>> spellings;
  for (const std::string& name : keys.Below(kNodePrefix)) {
    std::vector<std::string>& names = spellings[absl::AsciiStrToLower(name)];
    if (!IsLeaseKey(name) && names.size() < kSpellingsMax) names.push_back(Unescape(name));
  }
  std::vector<consulpb::Request> requests;
  for (const auto& [lower, names] : spellings) {
    for (const std::string& node : names) {
      for (const std::string& heir : names) {
        if (node == heir || !IsLeftoverNode(keys, ReadNode(keys, node), ReadNode(keys, heir))) continue;
        if (keys.Count(InstancePrefix(node)) > 0 && MovableInstances(keys, node, heir).empty()) continue;
        requests.emplace_back(TwinRemoval(node, "")).mutable_remove()->set_heir(heir);
      }
    }
  }
  return requests;
}

absl::Status MergeTwin(const consulpb::Remove& remove, const CommandContext& context) {
  Overlay& keys = context.keys;
  const auto record = keys.Load<Registration>(RegistrationKey(remove.node(), remove.id()));
  if (!record.has_value()) return absl::OkStatus();
  if (!remove.id().empty())
    return IsLeftoverTwin(keys, *record) ? RemoveRecord(remove.node(), remove.id(), context) : absl::OkStatus();
  if (!IsLeftoverNode(keys, *record, ReadNode(keys, remove.heir()))) return absl::OkStatus();
  KEEL_RETURN_IF_ERROR(CopyNodeChecks(*record, remove.heir(), context));
  for (const Registration& instance : MovableInstances(keys, remove.node(), remove.heir()))
    KEEL_RETURN_IF_ERROR(MoveInstance(instance, remove.heir(), context));
  return RemoveNodeIfEmpty(remove.node(), context);
}

}  // namespace keel::server::consul
