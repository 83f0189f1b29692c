#include "server/store/rights/auth_change.h"

#include <algorithm>
#include <utility>

#include "base/errors.h"
#include "base/status_macros.h"
#include "server/store/rights/static_tokens.h"

namespace keel::server {
namespace {

using storage::kRootName;

// The most public keys kept for verifying tokens. Each member process adds one, and adds it again if it is evicted.
constexpr int kTokenKeysMax = 64;

class AuthEditor {
 public:
  AuthEditor(const auth::Change& change, storage::AuthBook* book)
      : change_(change),
        book_(*book),
        settings_(book->settings()),
        user_(book->FindUser(change.user())),
        role_(book->FindRole(change.role())) {}

  absl::Status Enable() {
    if (book_.enabled()) return absl::OkStatus();
    const authpb::User* const root = book_.FindUser(kRootName);
    if (root == nullptr) return errors::kNoRootUser();
    if (!storage::HasRole(*root, kRootName)) {
      return errors::kRootLacksRole();
    }
    settings_.set_enabled(true);
    return SaveSettings();
  }

  absl::Status Disable() {
    if (!book_.enabled()) return absl::OkStatus();
    settings_.set_enabled(false);
    settings_.set_disabled_revision(book_.revision() + 1);
    return NextRevision();
  }

  absl::Status AddUser() {
    if (change_.user().empty()) return errors::kUserNameEmpty();
    if (user_ != nullptr) return errors::kUserExists();
    authpb::User user;
    user.set_name(change_.user());
    user.mutable_options()->set_no_password(change_.password_hash().empty());
    return SetPassword(std::move(user));
  }

  absl::Status DeleteUser() {
    if (book_.enabled() && change_.user() == kRootName) return errors::kInvalidAuthManagement();
    if (user_ == nullptr) return errors::kUserNotFound();
    book_.DeleteUser(change_.user());
    RemoveStaticTokens(change_.user(), nullptr, &settings_);
    return NextRevision();
  }

  absl::Status ChangePassword() {
    if (user_ == nullptr) return errors::kUserNotFound();
    authpb::User user = *user_;
    if (change_.operation() == auth::Change::RESET_PASSWORD) user.clear_options();
    return SetPassword(std::move(user));
  }

  absl::Status GrantRole() {
    if (user_ == nullptr) return errors::kUserNotFound();
    if (role_ == nullptr && change_.role() != kRootName) return errors::kRoleNotFound();
    if (storage::HasRole(*user_, change_.role())) return absl::OkStatus();
    authpb::User user = *user_;
    user.add_roles(change_.role());
    return Save(std::move(user));
  }

  absl::Status RevokeRole() {
    if (book_.enabled() && change_.user() == kRootName && change_.role() == kRootName)
      return errors::kInvalidAuthManagement();
    if (user_ == nullptr) return errors::kUserNotFound();
    authpb::User user = *user_;
    const auto held = std::find(user.roles().begin(), user.roles().end(), change_.role());
    if (held == user.roles().end()) return errors::kRoleNotGranted();
    user.mutable_roles()->erase(held);
    return Save(std::move(user));
  }

  absl::Status AddRole() {
    if (change_.role().empty()) return errors::kRoleNameEmpty();
    if (role_ != nullptr) return errors::kRoleExists();
    authpb::Role role;
    role.set_name(change_.role());
    return Save(std::move(role));
  }

  absl::Status DeleteRole() {
    if (book_.enabled() && change_.role() == kRootName) return errors::kInvalidAuthManagement();
    if (role_ == nullptr) return errors::kRoleNotFound();
    book_.DeleteRole(change_.role());
    return NextRevision();
  }

  absl::Status GrantPermission() {
    if (!change_.has_permission()) return errors::kPermissionNotGiven();
    const authpb::Permission& permission = change_.permission();
    if (permission.key().empty() || storage::IntervalOf(permission.key(), permission.range_end()).empty() ||
        !authpb::Permission::Type_IsValid(permission.permtype())) {
      return errors::kInvalidAuthManagement();
    }
    if (role_ == nullptr) return errors::kRoleNotFound();
    authpb::Role role = RoleWithoutPermission();
    *role.add_keypermission() = permission;
    std::stable_sort(role.mutable_keypermission()->pointer_begin(), role.mutable_keypermission()->pointer_end(),
                     [](const auto* a, const auto* b) { return a->key() < b->key(); });
    return Save(std::move(role));
  }

  absl::Status RevokePermission() {
    if (role_ == nullptr) return errors::kRoleNotFound();
    authpb::Role role = RoleWithoutPermission();
    if (role.keypermission_size() == role_->keypermission_size()) {
      return errors::kPermissionNotGranted();
    }
    return Save(std::move(role));
  }

  absl::Status AddTokenKey() {
    auto& keys = *settings_.mutable_token_keys();
    if (std::find(keys.begin(), keys.end(), change_.token_key()) != keys.end()) return absl::OkStatus();
    if (keys.size() >= kTokenKeysMax) keys.erase(keys.begin());
    settings_.add_token_keys(change_.token_key());
    return SaveSettings();
  }

  absl::Status ChangeStaticToken() {
    const auth::StaticToken& token = change_.static_token();
    if (book_.FindUser(token.user()) == nullptr) return errors::kUserNotFound();
    if (change_.operation() == auth::Change::ADD_STATIC_TOKEN) {
      KEEL_RETURN_IF_ERROR(AddStaticToken(token, &settings_));
    } else {
      RemoveStaticTokens(token.user(), &token.hash(), &settings_);
    }
    return NextRevision();
  }

 private:
  authpb::Role RoleWithoutPermission() const {
    authpb::Role role;
    role.set_name(role_->name());
    for (const authpb::Permission& held : role_->keypermission()) {
      if (held.key() == change_.permission().key() && held.range_end() == change_.permission().range_end()) continue;
      *role.add_keypermission() = held;
    }
    return role;
  }

  absl::Status SetPassword(authpb::User user) {
    if (!user.options().no_password()) user.set_password(change_.password_hash());
    user.set_password_revision(book_.revision() + 1);
    return Save(std::move(user));
  }
  absl::Status Save(authpb::User user) {
    book_.PutUser(std::move(user));
    return NextRevision();
  }
  absl::Status Save(authpb::Role role) {
    book_.PutRole(std::move(role));
    return NextRevision();
  }
  absl::Status NextRevision() {
    settings_.set_revision(book_.revision() + 1);
    return SaveSettings();
  }
  absl::Status SaveSettings() {
    book_.SetSettings(settings_);
    return absl::OkStatus();
  }

  const auth::Change& change_;
  storage::AuthBook& book_;
  auth::Settings settings_;
  // The user and role that the change names, as they were before it. Null if they do not exist.
  const authpb::User* const user_;
  const authpb::Role* const role_;
};

}  // namespace

absl::Status ApplyAuthChange(const auth::Change& change, storage::AuthBook* book) {
  AuthEditor editor(change, book);
  switch (change.operation()) {
    case auth::Change::ENABLE:
      return editor.Enable();
    case auth::Change::DISABLE:
      return editor.Disable();
    case auth::Change::ADD_USER:
      return editor.AddUser();
    case auth::Change::DELETE_USER:
      return editor.DeleteUser();
    case auth::Change::CHANGE_PASSWORD:
    case auth::Change::RESET_PASSWORD:
      return editor.ChangePassword();
    case auth::Change::GRANT_ROLE:
      return editor.GrantRole();
    case auth::Change::REVOKE_ROLE:
      return editor.RevokeRole();
    case auth::Change::ADD_ROLE:
      return editor.AddRole();
    case auth::Change::DELETE_ROLE:
      return editor.DeleteRole();
    case auth::Change::GRANT_PERMISSION:
      return editor.GrantPermission();
    case auth::Change::REVOKE_PERMISSION:
      return editor.RevokePermission();
    case auth::Change::ADD_TOKEN_KEY:
      return editor.AddTokenKey();
    case auth::Change::ADD_STATIC_TOKEN:
    case auth::Change::REVOKE_STATIC_TOKEN:
      return editor.ChangeStaticToken();
    default:
      return absl::InternalError(
          "the log holds a change of users or roles that this version does not know; run the version the rest of the "
          "cluster runs");
  }
}

bool MayRevoke(const auth::Change& change) {
  const auth::Change::Operation operation = change.operation();
  // A grant of less than READWRITE can revoke a right, because it replaces the permission on the same range.
  if (operation == auth::Change::GRANT_PERMISSION)
    return change.permission().permtype() != authpb::Permission::READWRITE;
  return operation != auth::Change::ADD_USER && operation != auth::Change::ADD_ROLE &&
         operation != auth::Change::GRANT_ROLE && operation != auth::Change::ADD_TOKEN_KEY;
}

}  // namespace keel::server
