#include "server/layers/discovery/model/family.h"

#include "base/status_macros.h"
#include "server/layers/discovery/model/catalog_commands.h"
#include "server/layers/discovery/model/layout.h"
#include "server/layers/discovery/model/registrations.h"
#include "server/layers/discovery/model/sessions.h"
#include "server/layers/discovery/model/txn.h"

namespace keel::server::consul {
namespace {

using consulpb::Request;

constexpr int64_t kStoredOverheadBytes = 256;
constexpr uint32_t kSessionRulesVersion = 4;
constexpr int64_t kReleaseBytesPerCommand = 4 << 20;

// Names the record for the audit log. The rights to it depend on what it holds.
Needs NeedsOfRecord(std::string key, bool stores) {
  Needs needs = NeedsOfKey(Access::kWrite, std::move(key));
  needs.is_checked_later = true;
  needs.stores = stores;
  return needs;
}

Needs NeedsToAdd(const consulpb::Add& add) {
  if (add.registrations().empty())
    return NeedsOfRecord(CheckOwnerKey(add.node(), add.checks().empty() ? "" : add.checks(0).id()), /*stores=*/true);
  Needs needs{.who = Needs::Who::kKeyUser, .stores = true};
  for (consulpb::Registration given : add.registrations()) {
    given.set_node(add.node());
    needs.Add(NeedsOf(Access::kWrite, given));
  }
  return needs;
}

Needs NeedsOfRequest(const Request& request) {
  if (request.has_txn()) return NeedsOf(request.txn());
  if (request.has_add()) return NeedsToAdd(request.add());
  if (request.has_create_session()) return NeedsOfRecord(SessionKey(request.create_session().id()), /*stores=*/true);
  if (request.has_end_session()) return NeedsOfRecord(SessionKey(request.end_session().id()), /*stores=*/false);
  if (request.has_add_meta())
    return NeedsOfRecord(RegistrationKey(request.add_meta().node(), request.add_meta().id()), /*stores=*/true);
  if (request.has_report()) {
    // An instance must be able to fail while the store is full.
    const consulpb::Report& report = request.report();
    return NeedsOfRecord(CheckOwnerKey(report.node(), report.check()),
                         report.kind() == consulpb::Report::HEARTBEAT && report.health() != consulpb::CRITICAL);
  }
  const consulpb::Remove& remove = request.remove();
  return NeedsOfRecord(remove.check().empty() ? RegistrationKey(remove.node(), remove.id())
                                              : CheckOwnerKey(remove.node(), remove.check()),
                       /*stores=*/false);
}

}  // namespace

FamilyRequest ToFamilyRequest(const Request& request) {
  FamilyRequest wrapped{.needs = NeedsOfRequest(request), .grants_lease = request.create_session().lease_seconds() > 0};
  for (const consulpb::Check& check : request.add().checks())
    wrapped.grants_lease |= check.kind() == consulpb::Check::TTL;
  wrapped.command.set_family(kConsulFamily);
  wrapped.command.set_request(request.SerializeAsString());
  if (wrapped.needs.stores)
    wrapped.command.set_stored_bytes(kStoredOverheadBytes + std::ssize(wrapped.command.request()));
  return wrapped;
}

void SetClusterVersion(uint32_t version, command::FamilyCommand* command) {
  Request addition;
  addition.set_cluster_version(version);
  addition.AppendToString(command->mutable_request());  // The parser merges the two messages.
}

std::optional<Request> ParseRequest(const std::string& bytes) {
  Request request;
  bool is_known = request.ParseFromString(bytes) && request.body_case() != Request::BODY_NOT_SET &&
                  consulpb::Report::Kind_IsValid(request.report().kind()) &&
                  consulpb::Health_IsValid(request.report().health());
  for (const consulpb::Operation& op : request.txn().operations())
    is_known &= consulpb::Operation::Verb_IsValid(op.verb());
  for (const consulpb::Check& check : request.add().checks()) {
    is_known &= consulpb::Check::Kind_IsValid(check.kind()) && consulpb::Health_IsValid(check.health());
  }
  if (!is_known) return std::nullopt;
  return request;
}

absl::StatusOr<std::string> Execute(const Request& request, const FamilyContext& family) {
  CommandContext context{family};
  if (std::min(request.cluster_version(), family.oldest_version) >= kSessionRulesVersion) {
    context.release_bytes_left = kReleaseBytesPerCommand;
    if (!request.opens_unowned_sessions()) context.unowned_sessions = UnownedSessions::kGuardedByTheirKeys;
  }
  if (request.has_txn()) {
    KEEL_ASSIGN_OR_RETURN(const consulpb::TxnReply reply, ExecuteTxn(request.txn(), context));
    return reply.SerializeAsString();
  }
  if (request.has_create_session()) KEEL_RETURN_IF_ERROR(CreateSession(request.create_session(), context));
  if (request.has_end_session()) KEEL_RETURN_IF_ERROR(EndSession(request.end_session(), context));
  if (request.has_add()) KEEL_RETURN_IF_ERROR(AddToCatalog(request.add(), context));
  if (request.has_remove()) KEEL_RETURN_IF_ERROR(RemoveFromCatalog(request.remove(), context));
  if (request.has_report()) KEEL_RETURN_IF_ERROR(ReportHealth(request.report(), context));
  if (request.has_add_meta()) KEEL_RETURN_IF_ERROR(AddMeta(request.add_meta(), context));
  return std::string();
}

}  // namespace keel::server::consul
