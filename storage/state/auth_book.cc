#include "storage/state/auth_book.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "storage/state/member_book.h"
#include "storage/state/meta_codec.h"

namespace keel::storage {
namespace {

template <typename Map>
std::vector<std::string> NamesIn(const Map& map) {
  std::vector<std::string> names;
  names.reserve(map.size());
  for (const auto& [name, value] : map) names.push_back(name);
  return names;
}

}  // namespace

bool HasRole(const authpb::User& user, std::string_view role) {
  return std::binary_search(user.roles().begin(), user.roles().end(), role);
}

const authpb::User* AuthBook::FindUser(std::string_view name) const {
  const auto found = accounts_.find(name);
  return found == accounts_.end() ? nullptr : &found->second->user;
}

const authpb::Role* AuthBook::FindRole(std::string_view name) const {
  const auto found = roles_.find(name);
  return found == roles_.end() ? nullptr : found->second.get();
}

const Grants* AuthBook::GrantsOf(std::string_view user) const {
  const auto found = accounts_.find(user);
  if (found == accounts_.end()) return nullptr;
  Account& account = *found->second;
  std::call_once(account.merged, [&] { account.grants = Merge(account.user); });
  return &account.grants;
}

Grants AuthBook::Merge(const authpb::User& user) const {
  std::vector<KeyInterval> read;
  std::vector<KeyInterval> write;
  for (const std::string& name : user.roles()) {
    const authpb::Role* const role = FindRole(name);
    if (role == nullptr) continue;
    for (const authpb::Permission& permission : role->keypermission()) {
      const KeyInterval keys = IntervalOf(permission.key(), permission.range_end());
      const bool both = permission.permtype() == authpb::Permission::READWRITE;
      if (both || permission.permtype() == authpb::Permission::READ) read.push_back(keys);
      if (both || permission.permtype() == authpb::Permission::WRITE) write.push_back(keys);
    }
  }
  return {.root = HasRole(user, kRootName), .read = KeySet(std::move(read)), .write = KeySet(std::move(write))};
}

std::vector<std::string> AuthBook::UserNames() const { return NamesIn(accounts_); }
std::vector<std::string> AuthBook::RoleNames() const { return NamesIn(roles_); }

void AuthBook::SetSettings(auth::Settings settings) {
  settings_ = std::move(settings);
  settings_.set_retired(false);
  unwritten_[std::string(kAuthKey)] = settings_.SerializeAsString();
}

void AuthBook::Retire() {
  KEEL_CHECK(empty() && !enabled());
  settings_.set_retired(true);
  unwritten_[std::string(kAuthKey)] = settings_.SerializeAsString();
}

void AuthBook::ForgetTokenKeys() {
  if (settings_.token_keys().empty()) return;
  settings_.clear_token_keys();
  unwritten_[std::string(kAuthKey)] = settings_.SerializeAsString();
}

void AuthBook::PutUser(authpb::User user) {
  std::sort(user.mutable_roles()->begin(), user.mutable_roles()->end());
  const std::string name = user.name();
  unwritten_[std::string(kUserPrefix) + name] = user.SerializeAsString();
  accounts_[name] = std::make_shared<Account>(std::move(user));
}

void AuthBook::DeleteUser(const std::string& name) {
  unwritten_[std::string(kUserPrefix) + name] = std::nullopt;
  accounts_.erase(name);
}

void AuthBook::PutRole(authpb::Role role) {
  const std::string name = role.name();
  unwritten_[std::string(kRolePrefix) + name] = role.SerializeAsString();
  roles_[name] = std::make_shared<const authpb::Role>(std::move(role));
  for (auto& [user, account] : accounts_) {
    if (HasRole(account->user, name)) account = std::make_shared<Account>(account->user);
  }
}

void AuthBook::DeleteRole(const std::string& name) {
  unwritten_[std::string(kRolePrefix) + name] = std::nullopt;
  roles_.erase(name);
  for (const auto& [user, account] : accounts_) {
    if (!HasRole(account->user, name)) continue;
    authpb::User changed = account->user;
    changed.mutable_roles()->erase(std::find(changed.roles().begin(), changed.roles().end(), name));
    PutUser(std::move(changed));
  }
}

std::vector<MetaWrite> AuthBook::TakeWrites() {
  std::vector<MetaWrite> writes;
  // Stores the format with each change. kFormatWithAuth locks out older versions, which would ignore authentication.
  if (!unwritten_.empty()) {
    unwritten_[std::string(kFormatKey)] = EncodeFormat(settings_.retired() ? kFormat : kFormatWithAuth);
  }
  for (auto& [key, value] : std::exchange(unwritten_, {})) writes.push_back({key, std::move(value)});
  return writes;
}

std::optional<bool> AuthBook::Load(std::string_view key, std::string_view value) {
  const int size = static_cast<int>(value.size());
  if (key == kAuthKey) return settings_.ParseFromArray(value.data(), size) && revision() > 0;
  if (key.starts_with(kUserPrefix)) {
    key.remove_prefix(kUserPrefix.size());
    authpb::User user;
    if (!user.ParseFromArray(value.data(), size) || user.name() != key) return false;
    return accounts_.emplace(key, std::make_shared<Account>(std::move(user))).second;
  }
  if (!key.starts_with(kRolePrefix)) return std::nullopt;
  key.remove_prefix(kRolePrefix.size());
  auto role = std::make_shared<authpb::Role>();
  return role->ParseFromArray(value.data(), size) && role->name() == key && roles_.emplace(key, role).second;
}

}  // namespace keel::storage
