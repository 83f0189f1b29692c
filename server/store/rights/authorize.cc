#include "server/store/rights/authorize.h"

#include "base/errors.h"
#include "base/status_macros.h"
#include "server/store/rights/static_tokens.h"

namespace keel::server {
namespace {

// Checks that the caller is an existing user whose credentials are still valid.
absl::Status CheckIdentity(const storage::AuthBook& book, const auth::Identity& caller, Needs::Who who,
                           CallStage stage) {
  if (caller.user().empty()) return errors::kUserNameEmpty();
  if (caller.proof() == auth::Identity::JWT && who == Needs::Who::kKeyUser && stage == CallStage::kNew) {
    if (caller.revision() == 0) return errors::kUserNameEmpty();
    if (caller.revision() < book.revision()) return errors::kAuthRevisionOld();
  }
  const authpb::User* const user = book.FindUser(caller.user());
  if (caller.proof() == auth::Identity::STATIC_TOKEN) {
    const auth::StaticToken* const token = FindStaticToken(book.settings(), caller.token_hash());
    const bool is_valid = user != nullptr && token != nullptr && token->user() == caller.user();
    return is_valid ? absl::OkStatus() : errors::kInvalidToken();
  }
  if (caller.proof() == auth::Identity::TOKEN &&
      (user == nullptr || caller.revision() < book.settings().disabled_revision())) {
    return errors::kInvalidToken();
  }
  if (user == nullptr) {
    return who == Needs::Who::kAnyUser || who == Needs::Who::kKeyUser ? errors::kPermissionDenied()
                                                                      : errors::kUserNotFound();
  }
  const bool outdated = caller.proof() != auth::Identity::CERTIFICATE && caller.revision() < user->password_revision();
  return outdated ? errors::kInvalidToken() : absl::OkStatus();
}

template <typename State>
bool IsGranted(const storage::AuthBook& book, const State& state, const std::string& user, const Needs& needs) {
  const storage::Grants& grants = *book.GrantsOf(user);
  if (grants.root) return true;
  if (needs.who == Needs::Who::kRoot) return false;
  if (needs.who == Needs::Who::kNamedUser) return user == needs.user;
  if (needs.who == Needs::Who::kRoleHolder) return storage::HasRole(*book.FindUser(user), needs.role);
  if (needs.is_checked_later) return true;
  const auto granted = [&](Access access) -> const storage::KeySet& {
    return access == Access::kRead ? grants.read : grants.write;
  };
  for (const Needs::Keys& keys : needs.keys) {
    if (!granted(keys.access).Covers(storage::IntervalOf(keys.key, keys.range_end))) return false;
  }
  for (const Needs::Lease& lease : needs.leases) {
    if (!state.LeaseKeysWithin(storage::LeaseId(lease.id), granted(lease.access))) return false;
  }
  if (!needs.reads_all_leases) return true;
  if constexpr (requires { state.Leases(); }) {
    for (const storage::LeaseRecord& lease : state.Leases()) {
      if (!state.LeaseKeysWithin(lease.id, grants.read)) return false;
    }
    return true;
  }
  return false;
}

template <typename State>
absl::Status AuthorizeIn(const storage::AuthBook& book, const State& state, const auth::Identity& caller,
                         const Needs& needs, CallStage stage) {
  if (needs.who == Needs::Who::kAnybody) return absl::OkStatus();
  KEEL_RETURN_IF_ERROR(CheckIdentity(book, caller, needs.who, stage));
  return IsGranted(book, state, caller.user(), needs) ? absl::OkStatus() : errors::kPermissionDenied();
}

}  // namespace

absl::Status Authorize(const storage::AuthBook& book, const storage::StateStore& store, const auth::Identity& caller,
                       const Needs& needs, CallStage stage) {
  return book.enabled() ? AuthorizeIn(book, store, caller, needs, stage) : absl::OkStatus();
}

absl::Status Authorize(const storage::ApplyBatch& batch, const auth::Identity& caller, const Needs& needs) {
  return batch.auth().enabled() ? AuthorizeIn(batch.auth(), batch, caller, needs, CallStage::kNew) : absl::OkStatus();
}

absl::Status Authorize(const storage::ApplyBatch& batch, const command::Command& command) {
  if (!batch.auth().enabled()) return absl::OkStatus();
  return AuthorizeIn(batch.auth(), batch, command.caller(), NeedsOf(command), CallStage::kNew);
}

}  // namespace keel::server
