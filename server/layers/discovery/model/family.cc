#include "server/layers/discovery/model/family.h"

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "server/layers/discovery/model/catalog_commands.h"
#include "server/layers/discovery/model/layout.h"
#include "server/layers/discovery/model/public_records.h"
#include "server/layers/discovery/model/registrations.h"
#include "server/layers/discovery/model/sessions.h"
#include "server/layers/discovery/model/txn.h"

namespace keel::server::consul {
namespace {

using consulpb::Request;

constexpr int64_t kStoredOverheadBytes = 256;
constexpr size_t kWithdrawalBytesMax = 2048;
constexpr int64_t kWorkPerCommand = 4 << 20;
constexpr VersionedFeature kAgents = {.name = "agents, and addresses that are no host names",
                                      .since = kAgentRulesVersion};

// Names the record for the audit log. The rights to it depend on what it holds.
Needs NeedsOfRecord(std::string key, bool stores) {
  Needs needs = NeedsOfKey(Access::kWrite, std::move(key));
  needs.is_checked_later = true;
  needs.stores = stores;
  return needs;
}

// Returns whether the request only takes an instance or a node out of service, which a full store must allow.
bool OnlyWithdraws(const consulpb::Add& add) {
  if (add.checks_size() != 1 || add.ByteSizeLong() > kWithdrawalBytesMax) return false;
  return add.checks(0).kind() <= consulpb::Check::MAINTENANCE && add.checks(0).health() == consulpb::CRITICAL;
}

Needs NeedsToAdd(const consulpb::Add& add) {
  if (add.registrations().empty())
    return NeedsOfRecord(CheckOwnerKey(add.node(), add.checks().empty() ? "" : add.checks(0).id()),
                         !OnlyWithdraws(add));
  // An agent must be able to restart while the store is full, or its host would fail.
  Needs needs{.who = Needs::Who::kKeyUser, .stores = add.registrations(0).agent().empty()};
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
    return NeedsOfRecord(CheckOwnerKey(report.node(), report.check()), report.kind() == consulpb::Report::HEARTBEAT &&
                                                                           report.health() != consulpb::CRITICAL &&
                                                                           report.check() != kSerfHealth);
  }
  const consulpb::Remove& remove = request.remove();
  return NeedsOfRecord(remove.check().empty() ? RegistrationKey(remove.node(), remove.id())
                                              : CheckOwnerKey(remove.node(), remove.check()),
                       /*stores=*/false);
}

std::vector<AuditPart> AuditTxn(const std::string& bytes) {
  consulpb::TxnReply reply;
  if (!reply.ParseFromString(bytes) || reply.failures().empty()) return {};
  // The failure's own text may hold the id of a session.
  return {{SIZE_MAX, absl::AbortedError(absl::StrCat("operation ", reply.failures(0).operation(),
                                                     " has failed, so nothing has changed"))}};
}

std::vector<std::string> DowngradeObstacles(Overlay& keys, uint32_t target) {
  std::vector<std::string> obstacles;
  const auto add = [&](uint32_t since, const char* prefix, const char* text) {
    if (target < since && keys.Count(prefix) > 0)
      obstacles.push_back(absl::StrCat("version ", FormatVersion(target), " would never ", text));
  };
  add(kOtherProtocols.since, kInstancesPrefix,
      "update the health of the instances of Consul's and Eureka's clients; deregister them");
  add(kOtherProtocols.since, kSessionPrefix, "end Consul's sessions; destroy them");
  add(kBoundedRulesVersion, kUnfinishedPrefix,
      "finish the change of a Consul node that is under way; try again in a moment");
  if (target >= kAgentRulesVersion) return obstacles;
  keys.ForEach(kNodePrefix, [&](std::string_view name) {
    if (IsLeaseKey(name) || !keys.Has(CheckOwnerKey(Unescape(name), kSerfHealth))) return true;
    obstacles.push_back(absl::StrCat("version ", FormatVersion(target),
                                     " does not serve agents, such as that of the node ", Unescape(name),
                                     "; stop them, and remove their nodes with /v1/catalog/deregister"));
    return false;
  });
  keys.ForEach(kInstancesPrefix, [&](std::string_view name) {
    const auto instance = keys.Load<consulpb::Registration>(kInstancesPrefix + std::string(name));
    if (!instance.has_value() || !HasSpelledEndpoint(keys, *instance)) return true;
    obstacles.push_back(absl::StrCat("version ", FormatVersion(target),
                                     " would never update the endpoint keys with capitals, such as ",
                                     records::EndpointPrefix(instance->service()), instance->slot(),
                                     "; delete them, and let their readers use the name in lower case"));
    return false;
  });
  return obstacles;
}

// The body is a request's first field, so other requests are not parsed.
std::string LeaseKeyOfEndedSession(std::string_view bytes) {
  constexpr char kEndSessionTag = Request::kEndSessionFieldNumber << 3 | 2;
  const std::optional<Request> request =
      bytes.starts_with(kEndSessionTag) ? ParseRequest(std::string(bytes)) : std::nullopt;
  return request.has_value() ? LeaseKey(SessionKey(request->end_session().id())) : "";
}

}  // namespace

const CommandFamily& Family() {
  static const CommandFamily& family =
      *new CommandFamily{.number = kFamily,
                         .parse = ParseAndBind<ParseRequest, Execute>,
                         .ends_lease_of = LeaseKeyOfEndedSession,
                         .private_prefix = kPrivatePrefix,
                         .writers = "Consul's and Eureka's clients",
                         .advice = "destroy sessions and deregister instances through their APIs",
                         .shared_prefixes = {kKvPrefix, kPublicPrefix, "/skydns/internal/keel/"},
                         .downgrade_obstacles = DowngradeObstacles};
  return family;
}

FamilyRequest ToFamilyRequest(const Request& request) {
  FamilyRequest wrapped{.needs = NeedsOfRequest(request), .grants_lease = request.create_session().lease_seconds() > 0};
  for (const consulpb::Check& check : request.add().checks())
    wrapped.grants_lease |= check.kind() == consulpb::Check::TTL;
  if (request.report().is_from_agent() ||
      (request.has_add() && !Validate(request.add(), /*version=*/0).ok() && Validate(request.add()).ok()))
    wrapped.feature = kAgents;
  wrapped.audits_changes = request.has_end_session();
  if (request.has_txn()) wrapped.audit_parts = AuditTxn;
  wrapped.command.set_family(kFamily);
  wrapped.command.set_request(request.SerializeAsString());
  if (wrapped.needs.stores)
    wrapped.command.set_stored_bytes(kStoredOverheadBytes + std::ssize(wrapped.command.request()));
  return wrapped;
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
  if (family.version >= kBoundedRulesVersion) {
    context.work_left = kWorkPerCommand;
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

std::optional<FamilyRequest> EndIfExpired(Overlay& keys, const std::string& key) {
  const auto session = keys.Load<consulpb::Session>(key);
  if (!session.has_value() || SessionKey(session->id()) != key || !IsExpired(keys, *session)) return std::nullopt;
  Request request;
  request.mutable_end_session()->set_id(session->id());
  request.mutable_end_session()->set_only_if_expired(true);
  return ToFamilyRequest(request);
}

std::optional<FamilyRequest> ResumeIfUnfinished(Overlay& keys, const std::string& key) {
  if (!keys.Has(key)) return std::nullopt;
  Request request;
  request.mutable_remove()->set_node(Unescape(key.substr(std::string_view(kUnfinishedPrefix).size())));
  request.mutable_remove()->set_check(kSerfHealth);
  request.mutable_remove()->set_resumes(true);
  return ToFamilyRequest(request);
}

}  // namespace keel::server::consul
