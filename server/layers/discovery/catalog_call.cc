#include "server/layers/discovery/catalog_call.h"

#include "base/status_macros.h"
#include "server/layers/discovery/charges.h"
#include "server/layers/discovery/model/catalog_commands.h"
#include "server/layers/discovery/model/family.h"
#include "server/layers/discovery/model/layout.h"
#include "server/layers/discovery/model/public_records.h"
#include "server/layers/discovery/model/registrations.h"

namespace keel::server::consul {

void CatalogCall::Change(const consulpb::Request& change, std::function<void(const std::string&)> then) {
  if (const absl::Status valid = change.has_add() ? Validate(change.add()) : absl::OkStatus(); !valid.ok())
    return Fail(valid);
  if (change.has_txn() || change.has_create_session() || change.has_end_session())
    return Execute(ToFamilyRequest(change), std::move(then));
  const auto charged = std::make_shared<FamilyRequest>();
  const auto look = [this, change, charged](rest::Reading& reading) {
    *charged = ChargeToServices(change, backend.store, reading);
    return absl::OkStatus();
  };
  caller.is_renewal = false;
  Read(rest::NeedsToList({}), Consistency::kSerializable, look,
       [this, charged, then = std::move(then)] { Execute(std::move(*charged), then); });
}

void CatalogCall::Change(const consulpb::Request& change, HttpResponse success) {
  Change(change, [this, success = std::move(success)](const std::string&) { Respond(success); });
}

void CatalogCall::ReadThenChange(const consulpb::Request& draft, const HttpResponse& success,
                                 const std::function<absl::Status(rest::Reading&, consulpb::Request*)>& prepare) {
  const auto change = std::make_shared<consulpb::Request>(draft);
  const auto look = [change, prepare](rest::Reading& reading) { return prepare(reading, change.get()); };
  Read(rest::NeedsToList({}), Consistency::kLinearizable, look, [this, change, success] { Change(*change, success); });
}

void CatalogCall::Heartbeat(std::function<absl::Status(rest::Reading&, consulpb::Report*)> describe) {
  struct Plan {
    consulpb::Request change;
    int64_t lease = 0;  // Zero if there is none to renew.
    bool is_unchanged = false;
  };
  const auto plan = std::make_shared<Plan>();
  const auto look = [plan, describe = std::move(describe)](rest::Reading& reading) {
    consulpb::Report& report = *plan->change.mutable_report();
    KEEL_RETURN_IF_ERROR(describe(reading, &report));
    const auto owner = OwnerOfCheck(reading.keys(), report.node(), report.check());
    if (!owner.has_value()) return NoTtlCheckError(report.check());
    KEEL_RETURN_IF_ERROR(reading.Authorize(NeedsOf(Access::kWrite, *owner)));
    plan->is_unchanged =
        report.kind() == consulpb::Report::RENEWAL || FindCheck(*owner, report.check())->health() == report.health();
    const auto alive = reading.keys().Get(LeaseKey(RegistrationKey(owner->node(), owner->id()), report.check()));
    // A limit may refuse the change. The TTL must then run out only if the instance has reported its failure.
    const bool renews = plan->is_unchanged || report.health() != consulpb::CRITICAL;
    plan->lease = renews && alive.has_value() ? alive->lease : 0;
    // An agent's callers read their notes back. Only the first is written, since a note often holds the time.
    if (!report.output().empty() && FindCheck(*owner, report.check())->output().empty())
      plan->is_unchanged &= ReadNode(reading.keys(), report.node()).agent().empty();
    // The leader must learn that a new check has failed, although it was critical from the start.
    const consulpb::Check& check = *FindCheck(*owner, report.check());
    if (LeadsToRemoval(check) && check.create_index() == check.modify_index()) plan->is_unchanged = false;
    // The change lists an instance again whose record somebody has deleted.
    reading.Allow(kPublicPrefix);
    plan->is_unchanged &= owner->id().empty() || IsPublished(reading.keys(), *owner);
    return absl::OkStatus();
  };
  caller.is_renewal = true;
  Read(rest::NeedsToList({}), Consistency::kLinearizable, look, [this, plan] {
    Renew(plan->lease, [this, plan](bool is_renewed) {
      is_renewed && plan->is_unchanged ? Respond({}) : Change(plan->change, HttpResponse());
    });
  });
}

}  // namespace keel::server::consul
