#include "server/layers/discovery/model/catalog_commands.h"

#include <algorithm>
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "server/layers/discovery/model/catalog_editor.h"
#include "server/layers/discovery/model/identity.h"
#include "server/layers/discovery/model/layout.h"
#include "server/layers/discovery/model/merging.h"
#include "server/layers/discovery/model/registrations.h"
#include "server/layers/discovery/model/sessions.h"

namespace keel::server::consul {
namespace {

using ChecksById = std::map<std::string, consulpb::Check>;

// Removes the request's instances from another node. From version 0.4 on, their checks come along.
absl::Status LeaveNode(const std::string& node, const consulpb::Add& add, const CommandContext& context,
                       ChecksById* moved) {
  CatalogEditor former(context, node);
  for (const consulpb::Registration& given : add.registrations()) {
    std::optional<consulpb::Registration>& record = former.Edit(given.id());
    if (record.has_value() && context.version >= kAgentRulesVersion) {
      if (add.replaces_twins()) MarkImportedChecks(context.keys, &*record);
      for (const consulpb::Check& check : record->checks()) moved->emplace(check.id(), check);
    }
    record.reset();
  }
  return former.Save();
}

// The name with capitals may be another team's prefix, so its key needs a right of its own.
bool PublishesSpelling(const consulpb::Registration& given, const std::optional<consulpb::Registration>& stored,
                       const CommandContext& context) {
  if (records::PublishedName(given.service()) == given.service()) return false;
  if (stored.has_value() && stored->service() == given.service() && stored->publishes_spelling()) return true;
  return context.authorize(NeedsOfPrefix(Access::kWrite, records::EndpointPrefix(given.service()))).ok();
}

// Returns what remains of a check when its instance registers again. An imported one goes if it stands for a part of
// the instance's definition, or if it would pass for ever.
std::optional<consulpb::Check> RemainingCheck(consulpb::Check check, const consulpb::Add& add) {
  if (!check.is_imported()) return check;
  const std::string own = "service:" + check.service_id();
  const bool is_numbered = check.id().starts_with(own + ":") &&
                           check.id().find_first_not_of("0123456789", own.size() + 1) == std::string::npos;
  if (!add.replaces_twins() || check.id() == own || is_numbered || check.id() == "imported:" + check.service_id() ||
      (check.kind() != consulpb::Check::TTL && check.health() != consulpb::CRITICAL))
    return std::nullopt;
  check.clear_is_imported();
  return check;
}

absl::Status PutRegistration(consulpb::Registration given, const consulpb::Add& add, const CommandContext& context,
                             CatalogEditor* editor) {
  std::optional<consulpb::Registration>& record = editor->Edit(given.id());
  const bool has_new_rules = context.version >= kAgentRulesVersion;
  if (has_new_rules && record.has_value() && !record->agent().empty()) {
    if (given.agent().empty()) return absl::OkStatus();  // Only its agent describes such a node.
    KEEL_RETURN_IF_ERROR(CheckAgentClaim(add, given, *record, context.keys));
  }
  if (has_new_rules && given.origin() == kCatalogOrigin && record.has_value() && record->tag_override() &&
      IsFromAgent(*record)) {
    *record->mutable_tags() = given.tags();  // Its agent describes the rest.
    return absl::OkStatus();
  }
  given.set_node(add.node());
  given.clear_checks();
  if (has_new_rules) {
    given.set_has_unique_identity(true);
    given.set_publishes_spelling(PublishesSpelling(given, record, context));
    if (record.has_value() && add.replaces_twins()) MarkImportedChecks(context.keys, &*record);
  }
  if (record.has_value() && !add.drops_other_checks()) {
    for (const consulpb::Check& check : record->checks()) {
      if (const auto kept = has_new_rules ? RemainingCheck(check, add) : std::optional(check))
        *given.add_checks() = *kept;
    }
  }
  record = std::move(given);
  return absl::OkStatus();
}

absl::Status AddToNode(const consulpb::Add& add, const ChecksById& moved, const CommandContext& context) {
  CatalogEditor editor(context, add.node());
  ChecksById checks;
  for (const auto& [id, check] : moved) {
    const std::optional<consulpb::Check> kept = RemainingCheck(check, add);
    if (!add.drops_other_checks() && kept.has_value() && !context.keys.Has(CheckOwnerKey(add.node(), id)))
      checks[id] = *kept;
  }
  for (consulpb::Check check : add.checks()) {
    if (check.id() == kSerfHealth && check.kind() != consulpb::Check::TTL &&
        !ReadNode(context.keys, add.node()).agent().empty())
      continue;
    std::optional<consulpb::Check> old = editor.TakeCheck(check.id());
    if (!old.has_value() && moved.contains(check.id())) old = moved.at(check.id());
    if (old.has_value() && add.keeps_health()) {
      check.set_health(old->health());
      check.set_output(old->output());
    }
    checks[check.id()] = check;
  }
  for (const consulpb::Registration& given : add.registrations()) {
    if (given.id().empty() && add.keeps_node() && context.keys.Has(RegistrationKey(add.node(), ""))) continue;
    KEEL_RETURN_IF_ERROR(PutRegistration(given, add, context, &editor));
  }
  for (const auto& [id, check] : checks) {
    KEEL_RETURN_IF_ERROR(editor.PutCheck(check));
    editor.Restart(id);
  }
  return editor.Save();
}

// Returns the stored instance if it is newer than the one that a client of Eureka has sent.
std::optional<consulpb::Registration> NewerThan(const consulpb::Add& add, Overlay& keys) {
  const consulpb::Registration& given = add.registrations(0);
  if (given.changed_at() == 0) return std::nullopt;
  for (const std::string& node : {add.node(), add.former_node()}) {
    auto stored = keys.Load<consulpb::Registration>(RegistrationKey(node, given.id()));
    if (stored.has_value() && stored->changed_at() > given.changed_at()) return stored;
  }
  return std::nullopt;
}

// Returns the rights and rules for the result of a check that an agent has run.
absl::StatusOr<CommandContext> ContextOfAgent(const consulpb::Report& report, CommandContext context) {
  KEEL_RETURN_IF_ERROR(context.authorize(NeedsOfKey(Access::kWrite, kNodeRightsPrefix + report.node())));
  const std::optional<consulpb::Registration> owner = OwnerOfCheck(context.keys, report.node(), report.check());
  if (report.kind() == consulpb::Report::RESULT && owner.has_value() &&
      FindCheck(*owner, report.check())->probe().runs_on_agent())
    context.authorize = [](const Needs&) { return absl::OkStatus(); };
  return context;
}

// The right to an agent's node suffices to remove it or anything on it, except through the agent's API.
bool RemovesByNodeRight(const consulpb::Remove& remove, const CommandContext& context) {
  return context.version >= kAgentRulesVersion && remove.caller().empty() && !remove.resumes() &&
         !ReadNode(context.keys, remove.node()).agent().empty() &&
         context.authorize(NeedsOfKey(Access::kWrite, kNodeRightsPrefix + remove.node())).ok();
}

}  // namespace

absl::Status AddToCatalog(consulpb::Add add, const CommandContext& context) {
  KEEL_RETURN_IF_ERROR(Validate(add, context.version));
  consulpb::Remove whole;
  if (context.version >= kAgentRulesVersion) {
    KEEL_ASSIGN_OR_RETURN(*whole.mutable_node(), NodeRenamedBy(context.keys, add));
  }
  if (!whole.node().empty()) {
    KEEL_RETURN_IF_ERROR(RemoveFromCatalog(whole, context));
    if (context.keys.is_unfinished()) return absl::OkStatus();
  }
  std::vector<std::string> former_nodes = {add.former_node()};
  if (context.version >= kAgentRulesVersion && add.registrations_size() == 1 && !add.registrations(0).id().empty()) {
    if (const auto newer = NewerThan(add, context.keys)) return context.authorize(NeedsOf(Access::kWrite, *newer));
    const consulpb::Registration node = ReadNode(context.keys, add.node());
    if (add.replaces_twins()) former_nodes = NodesOfTwins(context.keys, add.registrations(0), node);
    // A move would end the sessions that depend on the instance's checks.
    if (add.replaces_twins() && former_nodes.size() == 1 && node.agent().empty() &&
        !add.registrations(0).address().empty() && CountFallibleBindings(context.keys, former_nodes[0]) > 0) {
      if (!context.keys.Has(RegistrationKey(add.node(), add.registrations(0).id()))) add.set_node(former_nodes[0]);
    }
  }
  ChecksById moved;
  for (const std::string& node : former_nodes) {
    if (!node.empty() && node != add.node()) KEEL_RETURN_IF_ERROR(LeaveNode(node, add, context, &moved));
  }
  const bool inherits = context.version >= kAgentRulesVersion && !add.inherits_from().empty() &&
                        add.inherits_from() != add.node() && ReadNode(context.keys, add.node()).agent().empty();
  KEEL_RETURN_IF_ERROR(AddToNode(add, moved, context));
  return inherits ? InheritNode(add.inherits_from(), add.node(), context) : absl::OkStatus();
}

absl::Status RemoveFromCatalog(const consulpb::Remove& remove, const CommandContext& context) {
  if (remove.merges_twin() && context.version >= kAgentRulesVersion) return MergeTwin(remove, context);
  const auto allow = [](const Needs&) { return absl::OkStatus(); };
  CommandContext trusted = context;
  trusted.authorize = allow;
  CatalogEditor editor(RemovesByNodeRight(remove, context) ? trusted : context, remove.node());
  if (remove.resumes() && context.version >= kBoundedRulesVersion) {
    editor.Resume();
    return editor.Save();
  }
  if (!remove.check().empty()) {
    editor.TakeCheck(remove.check());
    return editor.Save();
  }
  if (remove.id().empty()) {
    KEEL_RETURN_IF_ERROR(context.authorize(NeedsOfKey(Access::kWrite, kNodeRightsPrefix + remove.node())));
    if (!editor.RemoveInstances() || !EndSessionsOfNode(context, remove.node())) context.keys.MarkUnfinished();
  } else if (const auto& instance = editor.Edit(remove.id());
             instance.has_value() && context.version >= kAgentRulesVersion) {
    NoteFormerOwners(context.keys, *instance, remove.caller());
  }
  if (!context.keys.is_unfinished()) editor.Edit(remove.id()).reset();
  return editor.Save();
}

absl::Status ReportHealth(const consulpb::Report& report, const CommandContext& given) {
  using consulpb::Report;
  const bool has_agents = given.version >= kAgentRulesVersion;
  KEEL_ASSIGN_OR_RETURN(const CommandContext context, has_agents&& report.is_from_agent()
                                                          ? ContextOfAgent(report, given)
                                                          : absl::StatusOr<CommandContext>(given));
  CatalogEditor editor(context, report.node());
  std::optional<consulpb::Check> check = editor.TakeCheck(report.check());
  if (report.kind() == Report::HEARTBEAT || report.kind() == Report::RENEWAL) {
    if (!check.has_value() || check->kind() != consulpb::Check::TTL) return NoTtlCheckError(report.check());
    editor.Restart(report.check());
  } else {
    if (!check.has_value() || check->modify_index() != report.modify_index()) return absl::OkStatus();
    const std::string lease_key = LeaseKey(RegistrationKey(report.node(), check->service_id()), check->id());
    if (report.only_if_expired() && context.keys.Has(lease_key)) return absl::OkStatus();
  }
  if (report.kind() == Report::REMOVE_INSTANCE && has_agents && check->id() == kSerfHealth) {
    consulpb::Remove whole;
    whole.set_node(report.node());
    return RemoveFromCatalog(whole, context);
  }
  if (report.kind() == Report::REMOVE_INSTANCE) {
    editor.Edit(check->service_id()).reset();
    return editor.Save();
  }
  check->set_is_retained(report.kind() == Report::RETAIN);
  if (report.kind() == Report::HEARTBEAT || report.kind() == Report::RESULT) check->set_health(report.health());
  check->set_output(report.output());
  KEEL_RETURN_IF_ERROR(editor.PutCheck(*std::move(check)));
  return editor.Save();
}

absl::Status AddMeta(const consulpb::Registration& given, const CommandContext& context) {
  CatalogEditor editor(context, given.node());
  std::optional<consulpb::Registration>& instance = editor.Edit(given.id());
  if (!instance.has_value()) return absl::NotFoundError("unknown service ID: " + given.id());
  std::map<std::string, consulpb::Pair> merged;
  for (const auto* meta : {&instance->meta(), &given.meta()}) {
    for (const consulpb::Pair& pair : *meta) merged[pair.name()] = pair;
  }
  instance->clear_meta();
  for (const auto& [name, pair] : merged) *instance->add_meta() = pair;
  return editor.Save();
}

absl::Status NoTtlCheckError(const std::string& check) {
  return absl::FailedPreconditionError(absl::StrCat("CheckID \"", check, "\" does not have associated TTL"));
}

}  // namespace keel::server::consul
