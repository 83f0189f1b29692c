#include "server/layers/discovery/model/catalog_commands.h"

#include <algorithm>
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "server/layers/discovery/model/catalog_editor.h"
#include "server/layers/discovery/model/layout.h"
#include "server/layers/discovery/model/registrations.h"
#include "server/layers/discovery/model/sessions.h"

namespace keel::server::consul {

absl::Status AddToCatalog(const consulpb::Add& add, const CommandContext& context) {
  KEEL_RETURN_IF_ERROR(Validate(add));
  if (!add.former_node().empty() && add.former_node() != add.node()) {
    CatalogEditor former(context, add.former_node());
    for (const consulpb::Registration& given : add.registrations()) former.Edit(given.id()).reset();
    KEEL_RETURN_IF_ERROR(former.Save());
  }
  CatalogEditor editor(context, add.node());
  std::map<std::string, consulpb::Check> checks;
  for (consulpb::Check check : add.checks()) {
    if (const auto old = editor.TakeCheck(check.id()); old.has_value() && add.keeps_health()) {
      check.set_health(old->health());
      check.set_output(old->output());
    }
    checks[check.id()] = check;
  }
  for (consulpb::Registration given : add.registrations()) {
    if (given.id().empty() && add.keeps_node() && context.keys.Has(RegistrationKey(add.node(), ""))) continue;
    std::optional<consulpb::Registration>& record = editor.Edit(given.id());
    given.set_node(add.node());
    given.clear_checks();
    if (record.has_value() && !add.drops_other_checks()) *given.mutable_checks() = record->checks();
    record = std::move(given);
  }
  for (const auto& [id, check] : checks) {
    KEEL_RETURN_IF_ERROR(editor.PutCheck(check));
    editor.Restart(id);
  }
  return editor.Save();
}

absl::Status RemoveFromCatalog(const consulpb::Remove& remove, const CommandContext& context) {
  CatalogEditor editor(context, remove.node());
  if (remove.resumes() && context.version >= kBoundedRulesVersion) editor.Resume();
  if (!remove.check().empty()) {
    editor.TakeCheck(remove.check());
    return editor.Save();
  }
  if (remove.id().empty()) {
    KEEL_RETURN_IF_ERROR(context.authorize(NeedsOfKey(Access::kWrite, kNodeRightsPrefix + remove.node())));
    if (!editor.RemoveInstances() || !EndSessionsOfNode(context, remove.node())) context.keys.MarkUnfinished();
  }
  if (!context.keys.is_unfinished()) editor.Edit(remove.id()).reset();
  return editor.Save();
}

absl::Status ReportHealth(const consulpb::Report& report, const CommandContext& context) {
  using consulpb::Report;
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
