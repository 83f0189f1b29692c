// Applies the steps of a migration from etcd (proto/keel_migration.proto).

#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/errors.h"
#include "base/log.h"
#include "base/status_macros.h"
#include "base/utf8.h"
#include "server/store/apply/command_executor.h"
#include "server/store/apply/migration_state.h"
#include "server/store/rights/static_tokens.h"
#include "storage/state/auth_book.h"
#include "storage/state/namespace_book.h"

namespace keel::server {
namespace {

using api::MigrationState;
using api::MigrationStepRequest;

// The limit for copied revisions and versions. It leaves room for every later write.
constexpr int64_t kCopiedCounterMax = int64_t{1} << 62;

absl::Status ReplaceAccounts(const MigrationStepRequest::Accounts& accounts, storage::AuthBook* book) {
  std::set<std::string> users;
  std::set<std::string> roles;
  bool is_valid = accounts.revision() <= kCopiedCounterMax;
  bool has_root = false;
  for (const authpb::Role& role : accounts.roles()) is_valid &= IsUtf8(role.name()) && roles.insert(role.name()).second;
  for (const authpb::User& user : accounts.users()) {
    is_valid &= !user.name().empty() && users.insert(user.name()).second;
    has_root |= user.name() == storage::kRootName && std::ranges::count(user.roles(), storage::kRootName) > 0;
  }
  if (!is_valid) return absl::InvalidArgumentError("the users and roles have an invalid name or revision");
  if (accounts.enabled() && !has_root) return errors::kNoRootUser();
  if (users.empty() && roles.empty() && !book->in_use()) return absl::OkStatus();

  auth::Settings settings = book->settings();
  settings.set_revision(std::max({accounts.revision(), book->revision(), uint64_t{2}}));
  settings.set_enabled(accounts.enabled());
  if (book->enabled() && !accounts.enabled()) settings.set_disabled_revision(settings.revision());
  // A new password ends the tokens that this cluster has issued. There are none before the first copy.
  const uint64_t password_revision = book->in_use() ? settings.revision() : 0;
  for (const std::string& name : book->UserNames()) {
    if (users.contains(name)) continue;
    book->DeleteUser(name);
    RemoveStaticTokens(name, nullptr, &settings);
  }
  for (const std::string& name : book->RoleNames()) {
    if (!roles.contains(name)) book->DeleteRole(name);
  }
  for (const authpb::Role& role : accounts.roles()) book->PutRole(role);
  for (authpb::User user : accounts.users()) {
    const authpb::User* const known = book->FindUser(user.name());
    const bool keeps_password = known != nullptr && known->password() == user.password();
    user.set_password_revision(keeps_password ? known->password_revision() : password_revision);
    book->PutUser(std::move(user));
  }
  book->SetSettings(std::move(settings));
  return absl::OkStatus();
}

// Applies one step to the batch and to the migration's state. A step that fails changes nothing, except that the
// changes before an impossible one stay copied.
class MigrationEditor {
 public:
  MigrationEditor(MigrationState* state, storage::ApplyBatch* batch, ApplyEffects* effects)
      : state_(*state), batch_(*batch), effects_(*effects) {}

  absl::Status Apply(const MigrationStepRequest& request) {
    switch (request.step_case()) {
      case MigrationStepRequest::kClaim:
        return Claim(request.driver(), request.claim());
      case MigrationStepRequest::kChanges:
        return Append(request.changes());
      case MigrationStepRequest::kAccounts:
        return SetAccounts(request.accounts());
      case MigrationStepRequest::kCompactRevision:
        return Compact(request.compact_revision());
      case MigrationStepRequest::kOpen:
        return Open(request.open());
      case MigrationStepRequest::kRelease:
        state_.set_driver(0);
        return absl::OkStatus();
      case MigrationStepRequest::STEP_NOT_SET:
        break;
    }
    return absl::InternalError("a step of a migration that this version does not know");
  }

 private:
  bool is_loading() const { return state_.phase() == MigrationState::LOADING; }

  absl::Status Claim(uint64_t driver, const MigrationStepRequest::Claim& claim) {
    if (state_.phase() == MigrationState::NONE) {
      if (batch_.revision() != storage::Revision(1) || batch_.HasLeases() || !batch_.auth().empty() ||
          !batch_.namespaces().empty()) {
        return absl::FailedPreconditionError(
            "this cluster has a history, leases, users, roles or namespaces; migrate into members that were started "
            "with empty data directories");
      }
      state_.set_phase(MigrationState::LOADING);
      state_.set_id(driver);
      state_.set_source_cluster_id(claim.source_cluster_id());
      KEEL_LOG_WARN("a migration from etcd has begun; clients are refused until its cut-over");
    } else if (claim.source_cluster_id() != state_.source_cluster_id()) {
      return absl::FailedPreconditionError(absl::StrCat("this cluster copies etcd cluster ",
                                                        absl::Hex(state_.source_cluster_id()), ", not ",
                                                        absl::Hex(claim.source_cluster_id())));
    }
    state_.set_driver(driver);
    state_.set_epoch(claim.epoch());
    return absl::OkStatus();
  }

  absl::Status Append(const MigrationStepRequest::Changes& step) {
    const int64_t compact = step.snapshot_compact_revision();
    if (compact < 0 || compact > kCopiedCounterMax) {
      return absl::InvalidArgumentError(absl::StrCat("the compact revision ", compact, " is out of range"));
    }
    if (is_loading()) state_.set_snapshot_compact_revision(compact);
    for (const MigrationStepRequest::Change& change : step.changes()) {
      KEEL_RETURN_IF_ERROR(AppendOne(change.kv(), change.sub()));
    }
    if (is_loading() && step.ends_snapshot()) {
      batch_.SkipTo(storage::Revision(compact));
      state_.set_phase(MigrationState::FOLLOWING);
      state_.set_complete_revision(batch_.revision().value());
      return Compact(compact);
    }
    if (!is_loading() && step.ends_revision() && !step.changes().empty() &&
        step.changes().rbegin()->kv().mod_revision() == batch_.revision().value()) {
      state_.set_complete_revision(batch_.revision().value());
    }
    return absl::OkStatus();
  }

  absl::Status AppendOne(const mvccpb::KeyValue& kv, int32_t sub) {
    const int64_t revision = kv.mod_revision();
    if (std::pair(revision, sub) <= std::pair(state_.last_revision(), state_.last_sub())) return absl::OkStatus();
    if (revision > kCopiedCounterMax || kv.version() > kCopiedCounterMax) {
      return absl::InvalidArgumentError(absl::StrCat("change ", revision, ".", sub, " has a number out of range"));
    }
    const bool is_next = sub == 0 ? revision == batch_.revision().value() + 1
                                  : revision == state_.last_revision() && revision > state_.complete_revision() &&
                                        sub == state_.last_sub() + 1;
    if (!is_loading() && !is_next) {
      return absl::InvalidArgumentError(absl::StrCat("change ", revision, ".", sub, " leaves a gap after change ",
                                                     state_.last_revision(), ".", state_.last_sub()));
    }
    using enum storage::ImportedHistory;
    KEEL_RETURN_IF_ERROR(batch_.Import(sub,
                                       {.key = kv.key(),
                                        .create = storage::Revision(kv.create_revision()),
                                        .mod = storage::Revision(revision),
                                        .version = kv.version(),
                                        .value = kv.value(),
                                        .lease = storage::LeaseId(kv.lease())},
                                       is_loading() ? kCompacted : kComplete));
    state_.set_last_revision(revision);
    state_.set_last_sub(sub);
    if (!is_loading()) state_.set_complete_revision(revision - 1);
    return absl::OkStatus();
  }

  absl::Status SetAccounts(const MigrationStepRequest::Accounts& accounts) {
    KEEL_RETURN_IF_ERROR(batch_.EditAuth([&](storage::AuthBook* book) { return ReplaceAccounts(accounts, book); }));
    state_.set_auth_revision(accounts.revision());
    state_.set_auth_enabled(accounts.enabled());
    effects_.rights = true;
    return absl::OkStatus();
  }

  absl::Status Compact(int64_t revision) {
    if (revision > state_.complete_revision()) return errors::kFutureRevision();
    if (revision <= std::max<int64_t>(batch_.compact_revision().value(), 0)) return absl::OkStatus();
    return batch_.Compact(storage::Revision(revision));
  }

  absl::Status Open(const MigrationStepRequest::Open& open) {
    if (is_loading() || open.revision() != state_.complete_revision() || open.revision() != batch_.revision().value()) {
      return absl::FailedPreconditionError(absl::StrCat("the copy is complete up to revision ",
                                                        state_.complete_revision(), ", and cannot open at revision ",
                                                        open.revision()));
    }
    std::vector<storage::LeaseId> ids;
    uint64_t id = 0;
    for (const uint64_t delta : open.lease_id_deltas()) {
      if (id + delta <= id) return absl::InvalidArgumentError("the lease ids do not ascend");
      id += delta;
      ids.emplace_back(static_cast<int64_t>(id));
    }
    if (open.lease_ttls_size() != open.lease_id_deltas_size() ||
        std::ranges::any_of(open.lease_ttls(), [](int64_t ttl) { return ttl <= 0 || ttl > kLeaseTtlMax; })) {
      return absl::InvalidArgumentError("a lease has no valid TTL");
    }
    for (int i = 0; i < open.lease_ttls_size(); ++i) {
      KEEL_RETURN_IF_ERROR(batch_.LeaseGrant(ids[i], open.lease_ttls(i)));
      if (const auto lease = batch_.Lease(ids[i]); lease.has_value()) effects_.leases.emplace_back(*lease);
    }
    state_.set_phase(MigrationState::OPEN);
    effects_.history_imported = true;
    KEEL_LOG_INFO("the migration from etcd is complete", {{"revision", open.revision()}, {"leases", ids.size()}});
    return absl::OkStatus();
  }

  MigrationState& state_;
  storage::ApplyBatch& batch_;
  ApplyEffects& effects_;
};

}  // namespace

absl::Status CommandExecutor::Migrate(const MigrationStepRequest& request, Step* step) {
  // Cancels a downgrade that was enabled after the proposal, because no older version could replay this entry.
  SetDowngradeTarget(0, step);
  if (request.driver() == 0) return absl::InvalidArgumentError("the step names no driver");
  const bool is_driver = request.driver() == migration_.driver();
  if (is_driver && request.sequence() <= migration_.sequence()) return absl::OkStatus();  // The step is a repetition.
  const bool has_turn = request.has_claim() ? request.claim().epoch() == migration_.epoch() + 1
                                            : is_driver && request.sequence() == migration_.sequence() + 1;
  if (!has_turn || migration_.phase() == MigrationState::OPEN) {
    step->result->status = absl::AbortedError("another `keelctl migrate` has taken over");
    return absl::OkStatus();
  }
  // A claim passes every alarm, because it is needed to let etcd take writes again.
  if (!request.has_claim() && !request.has_release()) {
    const auto cost = static_cast<int64_t>(request.ByteSizeLong());
    step->result->status = alarms_.Gate(request.has_compact_revision() ? -1 : cost);
    if (!step->result->status.ok()) return absl::OkStatus();
    step->effects->over_quota |= TakesOverQuota(cost);
  }
  absl::Status status = MigrationEditor(&migration_, step->batch, step->effects).Apply(request);
  if (status.ok()) migration_.set_sequence(request.sequence());
  if (migration_.phase() != MigrationState::NONE) step->batch->SetMigration(migration_.SerializeAsString());
  return status;
}

absl::Status CommandExecutor::MigrationGate(const command::Command& command) const {
  if (!IsMigrating(migration_)) return absl::OkStatus();
  if (command.version_change().downgrade_target() != 0) return MigrationPreventsDowngradeError();
  // These commands keep the cluster running, and change nothing that is copied.
  const bool passes = command.has_migration() || command.has_alarm() || command.has_member_attributes() ||
                      command.has_lease_checkpoint() || command.auth().operation() == auth::Change::ADD_TOKEN_KEY;
  return passes ? absl::OkStatus() : MigratingError();
}

}  // namespace keel::server
