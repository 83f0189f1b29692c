// The commands that change leases, those of clients and those of the leader's lease keeper.

#include <algorithm>
#include <optional>
#include <utility>

#include "base/errors.h"
#include "base/log.h"
#include "base/status_macros.h"
#include "server/store/apply/command_executor.h"
#include "server/store/apply/overlay.h"
#include "server/store/apply/request_check.h"
#include "server/store/lease/lease_bar.h"

namespace keel::server {
namespace {

// A leader's opinion about deadlines counts in its own term only. It may have been proposed by a leader that has been
// replaced meanwhile, and be committed by its successor, which has renewed the lease since.
absl::Status FormerLeader() { return absl::FailedPreconditionError("proposed by a former leader"); }

// Bars have no effect at apply while a member runs, or is about to run, a version that ignores them.
bool HonorsBars(const storage::ApplyBatch& batch) { return CommandExecutor::OldestVersion(batch) >= kLeaseBars.since; }

}  // namespace

absl::Status CommandExecutor::LeaseGrant(const etcdserverpb::LeaseGrantRequest& request, Step* step) {
  const int64_t cost = QuotaCost(request);
  if (step->result->status = alarms_.Gate(cost); !step->result->status.ok()) return absl::OkStatus();
  // Chosen before proposing; 0 would mean "no lease" wherever it is used.
  if (request.id() == 0) return errors::kLeaseNotFound();
  KEEL_RETURN_IF_ERROR(CheckLeaseGrant(request));
  const storage::LeaseId id{request.id()};
  KEEL_RETURN_IF_ERROR(step->batch->LeaseGrant(id, request.ttl()));
  const std::optional<storage::LeaseRecord> lease = step->batch->Lease(id);
  if (!lease.has_value()) return absl::InternalError("a lease just granted is not there");
  step->effects->leases.emplace_back(*lease);
  if (TakesOverQuota(cost)) {
    step->effects->over_quota = true;
    step->result->status = errors::kNoSpace();
  } else if (step->wants_response) {
    etcdserverpb::LeaseGrantResponse response;
    response.set_id(request.id());
    response.set_ttl(request.ttl());
    step->result->response = std::move(response);
  }
  return absl::OkStatus();
}

absl::Status CommandExecutor::LeaseRevoke(const etcdserverpb::LeaseRevokeRequest& request, Step* step) {
  if (step->result->status = alarms_.Gate(-1); !step->result->status.ok()) return absl::OkStatus();
  const storage::LeaseId id{request.id()};
  KEEL_RETURN_IF_ERROR(step->batch->LeaseRevoke(id));
  step->effects->leases.emplace_back(id);
  if (step->wants_response) step->result->response = etcdserverpb::LeaseRevokeResponse();
  return absl::OkStatus();
}

absl::Status CommandExecutor::LeaseExpire(const command::LeaseExpire& expire, Step* step) {
  if (step->result->status = alarms_.Gate(-1); !step->result->status.ok()) return absl::OkStatus();
  if (expire.term() != step->position.term) return FormerLeader();
  for (const command::LeaseExpire::Item& item : expire.leases()) {
    const storage::LeaseId id{item.id()};
    const std::optional<storage::LeaseRecord> lease = step->batch->Lease(id);
    // Revoked, or granted anew, since the leader looked.
    if (!lease.has_value() || lease->grant_index != item.grant_index()) continue;
    KEEL_RETURN_IF_ERROR(step->batch->LeaseRevoke(id));
    step->effects->leases.emplace_back(id);
    ++step->effects->operations.leases_expired;
    KEEL_LOG_DEBUG("lease expired", {{"lease", id}, {"index", step->position.index}});
  }
  return absl::OkStatus();
}

absl::Status CommandExecutor::LeaseCheckpoint(const command::LeaseCheckpoint& checkpoint, Step* step) {
  if (checkpoint.term() != step->position.term) return FormerLeader();
  for (const command::LeaseCheckpoint::Item& item : checkpoint.leases()) {
    const storage::LeaseId id{item.id()};
    const std::optional<storage::LeaseRecord> lease = step->batch->Lease(id);
    if (!lease.has_value() || (item.grant_index() != 0 && lease->grant_index != item.grant_index())) continue;
    if (IsBarred(*lease) && HonorsBars(*step->batch)) continue;
    step->batch->LeaseCheckpoint(id, item.remaining_ttl());
  }
  return absl::OkStatus();
}

absl::Status CommandExecutor::LeaseBar(const command::LeaseBar& bar, Step* step) {
  if (step->result->status = alarms_.Gate(-1); !step->result->status.ok()) return absl::OkStatus();
  if (!HonorsBars(*step->batch)) {
    return absl::FailedPreconditionError("a lock can be broken only at cluster version 0.4; see `keelctl upgrade status`");
  }
  const storage::LeaseId id{bar.id()};
  KEEL_ASSIGN_OR_RETURN(const std::optional<storage::KeyFacts> key, step->batch->Find(bar.key()));
  const bool still_holds =
      key.has_value() && key->create.value() == bar.key_created() && (key->lease == id || key->lease.value() == 0);
  if (!still_holds || !step->batch->LeaseExists(id)) return errors::kLeaseNotFound();
  step->batch->LeaseCheckpoint(id, BarredTtlFor(bar.key_created()));
  return absl::OkStatus();
}

absl::Status CheckKeepsBars(const Overlay& keys, const storage::ApplyBatch& batch) {
  for (const auto& [key, stored] : keys.changes()) {
    if (!stored.has_value() || stored->new_lease_seconds == 0) continue;
    KEEL_ASSIGN_OR_RETURN(const std::optional<storage::KeyFacts> before, batch.Find(key));
    const std::optional<storage::LeaseRecord> lease = before.has_value() ? batch.Lease(before->lease) : std::nullopt;
    if (lease.has_value() && IsBarred(*lease) && HonorsBars(batch)) return errors::kLeaseNotFound();
  }
  return absl::OkStatus();
}

}  // namespace keel::server
