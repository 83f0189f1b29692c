#include "server/layers/discovery/model/catalog_editor.h"

#include <algorithm>
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "server/layers/discovery/model/identity.h"
#include "server/layers/discovery/model/layout.h"
#include "server/layers/discovery/model/public_records.h"
#include "server/layers/discovery/model/registrations.h"
#include "server/layers/discovery/model/sessions.h"

namespace keel::server::consul {
namespace {

using consulpb::Check;
using consulpb::Registration;

constexpr size_t kCheckDefinitionBytesMax = 8u << 10;
constexpr size_t kRegistrationBytesMax = 64u << 10;

// Sets the indexes of a check or a registration. `before` is empty if it is new.
template <typename Record>
void Stamp(const Record& before, int64_t revision, Record* after) {
  after->set_create_index(before.create_index() != 0 ? before.create_index() : static_cast<uint64_t>(revision));
  after->set_modify_index(before.modify_index());
  if (after->SerializeAsString() != before.SerializeAsString())
    after->set_modify_index(static_cast<uint64_t>(revision));
}

// The size leaves the checks out, so that no change of health can exceed it.
absl::Status CheckSize(Registration registration) {
  registration.clear_checks();
  registration.clear_slot();
  registration.clear_has_unique_identity();
  registration.clear_publishes_spelling();
  registration.clear_create_index();
  registration.clear_modify_index();
  if (registration.ByteSizeLong() <= kRegistrationBytesMax) return CheckPublishable(registration);
  return absl::InvalidArgumentError(absl::StrCat("the registration takes ", registration.ByteSizeLong(),
                                                 " bytes; reduce it to ", kRegistrationBytesMax));
}

}  // namespace

std::optional<Registration>& CatalogEditor::Edit(const std::string& id) {
  const auto [change, is_new] = changes_.try_emplace(id);
  if (is_new) change->second.after = change->second.before = keys_.Load<Registration>(RegistrationKey(node_, id));
  return change->second.after;
}

std::optional<Check> CatalogEditor::TakeCheck(const std::string& id) {
  if (const auto owner = keys_.Get(CheckOwnerKey(node_, id))) Edit(owner->value);
  for (auto& [owner, change] : changes_) {
    if (!change.after.has_value()) continue;
    auto& checks = *change.after->mutable_checks();
    const auto found =
        std::find_if(checks.begin(), checks.end(), [&id](const Check& check) { return check.id() == id; });
    if (found == checks.end()) continue;
    Check taken = std::move(*found);
    checks.erase(found);
    return taken;
  }
  return std::nullopt;
}

absl::Status CatalogEditor::PutCheck(Check check) {
  std::optional<Registration>& owner = Edit(check.service_id());
  if (!owner.has_value()) {
    if (!check.service_id().empty())
      return absl::FailedPreconditionError(absl::StrCat("ServiceID \"", check.service_id(), "\" does not exist"));
    owner.emplace().set_node(node_);
  }
  if (owner->checks_size() >= kChecksMax ||
      check.name().size() + check.notes().size() + check.probe().ByteSizeLong() > kCheckDefinitionBytesMax) {
    return absl::InvalidArgumentError(absl::StrCat("Invalid check '", check.id(), "': an instance or a node may have ",
                                                   kChecksMax, " checks of ", kCheckDefinitionBytesMax, " bytes each"));
  }
  check.set_output(check.output().substr(0, kCheckOutputBytesMax));
  auto& checks = *owner->mutable_checks();
  *checks.Add() = std::move(check);
  std::stable_sort(checks.pointer_begin(), checks.pointer_end(),
                   [](const Check* a, const Check* b) { return a->id() < b->id(); });
  return absl::OkStatus();
}

std::string CatalogEditor::EditInstances(const std::string& first,
                                         absl::FunctionRef<void(std::optional<Registration>&)> visit) {
  std::string next;
  const auto edit = [&](std::string_view name) {
    if (IsLeaseKey(name)) return true;
    const std::string id = Unescape(name);
    if (context_.work_left <= 0 && !changes_.contains(id)) {
      next = name;
      return false;
    }
    std::optional<Registration>& instance = Edit(id);
    context_.work_left -=
        kWorkPerInstance + (instance.has_value() ? static_cast<int64_t>(instance->ByteSizeLong()) : 0);
    visit(instance);
    return true;
  };
  keys_.ForEach(InstancePrefix(node_), edit, first);
  return next;
}

bool CatalogEditor::RemoveInstances() {
  return EditInstances("", [](std::optional<Registration>& instance) { instance.reset(); }).empty();
}

void CatalogEditor::Republish(const std::string& first) {
  has_node_changed_ = true;
  const std::string next = EditInstances(first, [](std::optional<Registration>&) {});
  if (!next.empty()) keys_.Put(kUnfinishedPrefix + Escape(node_), next);
}

void CatalogEditor::Resume() {
  const std::string key = kUnfinishedPrefix + Escape(node_);
  const std::optional<Overlay::Stored> next = keys_.Get(key);
  keys_.Delete(key);
  if (next.has_value()) Republish(next->value);
}

absl::Status CatalogEditor::Save() {
  for (const auto& [id, change] : changes_) {
    if (change.before.has_value()) KEEL_RETURN_IF_ERROR(context_.authorize(NeedsOf(Access::kWrite, *change.before)));
    if (change.after.has_value()) {
      KEEL_RETURN_IF_ERROR(context_.authorize(NeedsOf(Access::kWrite, *change.after)));
      KEEL_RETURN_IF_ERROR(CheckSize(*change.after));
    }
    DropChecks(change);
  }
  for (auto& [id, change] : changes_) {
    // The node's address and health are part of each instance's. The loop reaches the entries that this adds.
    if (SaveRecord(id, &change) && id.empty()) Republish("");
  }
  return absl::OkStatus();
}

void CatalogEditor::DropChecks(const Change& change) {
  if (!change.before.has_value()) return;
  for (const Check& check : change.before->checks()) {
    if (change.after.has_value() && FindCheck(*change.after, check.id()) != nullptr) continue;
    keys_.Delete(CheckOwnerKey(node_, check.id()));
    keys_.DeleteWithLease(LeaseKey(RegistrationKey(node_, change.before->id()), check.id()));
    EndBoundSessions(context_, BoundPrefix(node_, check.id()));
  }
}

void CatalogEditor::SaveChecks(const Registration& before, Registration* after) {
  for (Check& check : *after->mutable_checks()) {
    const Check* const old = FindCheck(before, check.id());
    // As in Consul, a registration restarts the time after which a failing instance is removed.
    const bool is_anew = context_.version >= kAgentRulesVersion && check.create_index() == 0 && LeadsToRemoval(check);
    Stamp(old != nullptr && !is_anew ? *old : Check::default_instance(), keys_.revision(), &check);
    if (old == nullptr) keys_.Put(CheckOwnerKey(node_, check.id()), after->id());
    if (check.health() == consulpb::CRITICAL) EndBoundSessions(context_, BoundPrefix(node_, check.id()));
    if (!restarted_.contains(check.id())) continue;
    // The first failing heartbeat starts that time, even if it changes nothing else.
    if (context_.version >= kAgentRulesVersion && LeadsToRemoval(check) && check.create_index() == check.modify_index())
      check.set_modify_index(static_cast<uint64_t>(keys_.revision()));
    const std::string lease_key = LeaseKey(RegistrationKey(node_, after->id()), check.id());
    keys_.DeleteWithLease(lease_key);
    const uint64_t seconds = std::min<uint64_t>((check.period_ms() - 1) / 1000 + 1, INT32_MAX);
    if (check.kind() == Check::TTL) keys_.Put(lease_key, "", static_cast<int64_t>(seconds));
  }
}

bool CatalogEditor::SaveRecord(const std::string& id, Change* change) {
  const std::string key = RegistrationKey(node_, id);
  const std::string id_key = NodesOfIdPrefix(id) + Escape(node_);
  const Registration& before = change->before.has_value() ? *change->before : Registration::default_instance();
  const bool leaves_service =
      !change->after.has_value() || change->after->service() != before.service() ||
      (context_.version >= kAgentRulesVersion && before.publishes_spelling() && !change->after->publishes_spelling());
  if (!before.id().empty() && leaves_service) Withdraw(keys_, before, context_.version);
  if (context_.version >= kAgentRulesVersion && !before.id().empty() &&
      (!change->after.has_value() || change->after->address() != before.address()))
    NoteFormerOwners(keys_, before, "");
  if (context_.version >= kAgentRulesVersion && id.empty())
    IndexNodeUuid(keys_, before, change->after.has_value() ? *change->after : Registration::default_instance());
  if (!change->after.has_value()) {
    keys_.Delete(key);
    keys_.Delete(id_key);
    if (context_.version >= kAgentRulesVersion && !before.id().empty()) MarkNamesakes(keys_, before);
    return change->before.has_value();
  }
  Registration& after = *change->after;
  SaveChecks(before, &after);
  after.set_slot(leaves_service ? "" : before.slot());
  Stamp(before, keys_.revision(), &after);
  // The index does not show a second change within one command.
  const bool has_changed =
      after.modify_index() != before.modify_index() ||
      (context_.version >= kAgentRulesVersion && std::cmp_equal(before.modify_index(), keys_.revision()));
  if (!has_changed && !has_node_changed_ && (id.empty() || IsPublished(keys_, after))) return false;
  if (!id.empty()) Publish(keys_, ReadNode(keys_, node_), context_.version, &after);
  if (!id.empty() && !change->before.has_value()) keys_.Put(id_key, "");
  keys_.Put(key, after.SerializeAsString());
  return has_changed;
}

}  // namespace keel::server::consul
