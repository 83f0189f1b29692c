// Runs the request of a command family, and stores its net effect.

#include <utility>
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "server/cluster/versions/cluster_version.h"
#include "server/store/apply/command_executor.h"
#include "server/store/apply/command_family.h"
#include "server/store/apply/namespace_commands.h"
#include "server/store/apply/rollback.h"
#include "server/store/lease/lease_bar.h"
#include "server/store/rights/authorize.h"
#include "storage/state/namespace_book.h"

namespace keel::server {
namespace {

// Gives a family's first records a namespace with a short history, because their users never compact. What the operator
// has defined before stays as it is.
absl::Status DefineNamespace(const CommandFamily& family, const Overlay& keys, storage::ApplyBatch* batch) {
  const auto change = keys.changes().find(family.first_key);
  if (change == keys.changes().end()) return absl::OkStatus();
  if (const auto& head = change->second; !head.has_value() || head->create != head->mod) return absl::OkStatus();
  api::Namespace definition;
  definition.set_prefix(family.private_prefix);
  definition.set_history_seconds(family.history_seconds);
  if (const auto* const known = batch->namespaces().Find(definition.prefix()))
    definition.MergeFrom(known->definition());
  // The definition is refused if it overlaps another namespace.
  if (!batch->PutNamespace(definition).ok()) return absl::OkStatus();
  return batch->CountNamespace(definition.prefix(), kNamespaceCountKeys);
}

absl::Status CheckNamespaceLimits(const Overlay& keys, const storage::ApplyBatch& batch) {
  std::vector<storage::KeyWrite> writes;
  for (const auto& [key, stored] : keys.changes()) {
    writes.push_back({.keys = storage::IntervalOf(key, "")});
    if (stored.has_value()) writes.back().value_bytes = stored->value.size();
  }
  return batch.CheckLimits(writes);
}

absl::Status WriteOverlay(const Overlay& keys, int64_t lease, storage::ApplyBatch* batch, ApplyEffects* effects) {
  for (const auto& [key, stored] : keys.changes()) {
    if (!stored.has_value()) {
      etcdserverpb::DeleteRangeRequest request;
      request.set_key(key);
      KEEL_RETURN_IF_ERROR(batch->DeleteRange(request, nullptr));
      ++effects->operations.deletes;
      continue;
    }
    etcdserverpb::PutRequest request;
    request.set_key(key);
    request.set_value(stored->value);
    if (stored->new_lease_seconds > 0) {
      while (lease == 0 || batch->LeaseExists(storage::LeaseId(lease))) lease = lease == INT64_MAX ? 1 : lease + 1;
      KEEL_RETURN_IF_ERROR(batch->LeaseGrant(storage::LeaseId(lease), stored->new_lease_seconds));
      effects->leases.emplace_back(batch->Lease(storage::LeaseId(lease)).value());
      request.set_lease(lease);
    }
    KEEL_RETURN_IF_ERROR(batch->Put(request, nullptr));
    ++effects->operations.puts;
    effects->operations.put_bytes += key.size() + stored->value.size();
  }
  // The keys above have left their old leases, so no key changes twice.
  for (const storage::LeaseId id : keys.revoked()) {
    if (batch->LeaseRevoke(id).ok()) effects->leases.emplace_back(id);
  }
  return absl::OkStatus();
}

FamilyOutcome OutcomeOf(const Overlay& keys, std::string reply, int64_t written_bytes) {
  FamilyOutcome outcome{
      .reply = std::move(reply), .written_bytes = written_bytes, .is_unfinished = keys.is_unfinished()};
  for (const auto& [key, stored] : keys.changes()) {
    if (outcome.keys.size() == FamilyOutcome::kKeysMax) break;
    outcome.keys.push_back(key);
  }
  return outcome;
}

}  // namespace

absl::Status CommandExecutor::ExecuteFamily(const command::Command& command, Step* step) {
  const command::FamilyCommand& family = command.family();
  const CommandFamily* const known = options_.families->Find(family.family());
  const FamilyCall execute = known == nullptr ? nullptr : known->parse(family.request());
  if (execute == nullptr) {
    return absl::InternalError(
        "the log holds a request that this version does not know; run the version the rest of the cluster runs");
  }
  uint32_t oldest = OldestVersion(*step->batch);
  if (oldest < kOtherProtocols.since) {
    // The command was proposed just before a downgrade was enabled. An older version could not replay it.
    CancelDowngradeBelow(kOtherProtocols.since, step);
    oldest = OldestVersion(*step->batch);
  }
  const int64_t cost = std::clamp<int64_t>(family.stored_bytes(), 0, INT32_MAX);
  if (step->result->status = alarms_.Gate(cost); !step->result->status.ok()) return absl::OkStatus();

  storage::ApplyBatch& batch = *step->batch;
  Overlay keys(&batch);
  const auto authorize = [&](const Needs& needs) {
    return command.internal() ? absl::OkStatus() : Authorize(batch, command.caller(), needs);
  };
  const uint32_t version = std::min(family.cluster_version(), oldest);
  absl::StatusOr<std::string> reply = execute({keys, batch.auth().enabled() ? command.caller().user() : "", authorize,
                                               version, version >= kRollbacks.since ? family.rollback_revision() : 0});
  // No failed read may pass for an answer, because the other members have not met it.
  if (!keys.status().ok())
    return absl::IsNotFound(keys.status()) ? absl::DataLossError(keys.status().message()) : keys.status();
  if (step->result->status = reply.status(); !reply.ok()) return absl::OkStatus();
  if (cost > 0 || keys.enforces_limits()) KEEL_RETURN_IF_ERROR(CheckNamespaceLimits(keys, batch));
  KEEL_RETURN_IF_ERROR(CheckKeepsBars(keys, batch));
  KEEL_RETURN_IF_ERROR(DefineNamespace(*known, keys, &batch));
  const int64_t bytes_before = batch.stored_bytes();
  KEEL_RETURN_IF_ERROR(WriteOverlay(keys, family.first_lease(), &batch, step->effects));
  // Unlike etcd's, such a write succeeds, because a layer's clients take an error to mean that nothing has changed.
  step->effects->over_quota |= TakesOverQuota(cost);
  if (step->wants_response) {
    answered_bytes_ += reply->size();
    step->result->response = OutcomeOf(keys, *std::move(reply), batch.stored_bytes() - bytes_before);
  }
  return absl::OkStatus();
}

}  // namespace keel::server
