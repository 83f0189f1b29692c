#pragma once

// Users, roles and authentication settings. An apply batch changes a copy, which is published with the batch and is
// immutable from then on. Copies share their records.

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/auth.pb.h"
#include "proto/keel_auth.pb.h"
#include "storage/state/key_set.h"

namespace keel::storage {

struct MetaWrite;

// The user that must exist while authentication is enabled, and the role that allows everything.
inline constexpr char kRootName[] = "root";

// The union of the permissions of a user's roles.
struct Grants {
  bool root = false;
  KeySet read;
  KeySet write;
};

bool HasRole(const authpb::User& user, std::string_view role);

// Const methods are thread-safe.
class AuthBook {
 public:
  AuthBook() { settings_.set_revision(1); }

  const auth::Settings& settings() const { return settings_; }
  bool enabled() const { return settings_.enabled(); }
  uint64_t revision() const { return settings_.revision(); }
  // False until the first user or role is made, and again after Retire().
  bool in_use() const { return revision() > 1 && !settings_.retired(); }
  bool empty() const { return accounts_.empty() && roles_.empty(); }

  // These return null for an unknown name.
  const authpb::User* FindUser(std::string_view name) const;
  const authpb::Role* FindRole(std::string_view name) const;
  const Grants* GrantsOf(std::string_view user) const;
  // These return the names in sorted order.
  std::vector<std::string> UserNames() const;
  std::vector<std::string> RoleNames() const;

  void SetSettings(auth::Settings settings);
  void PutUser(authpb::User user);
  void DeleteUser(const std::string& name);
  void PutRole(authpb::Role role);
  // Deletes the role and revokes it from every user.
  void DeleteRole(const std::string& name);
  // Marks auth as unused until the next SetSettings(), so that version 0.1 can open the state. Keeps the auth revision,
  // so that no old token becomes valid for a later user of the same name. REQUIRES: empty() && !enabled().
  void Retire();
  // Makes every simple token invalid.
  void ForgetTokenKeys();
  // Returns the writes, sorted by key, that store the changes since the last call.
  std::vector<MetaWrite> TakeWrites();

  // Loads one stored entry. Returns nullopt if it does not belong to this class, and false if it is damaged.
  std::optional<bool> Load(std::string_view key, std::string_view value);

 private:
  // A user and its cached permissions. An Account is replaced when the user or one of its roles changes, so copies of
  // the AuthBook can share it.
  struct Account {
    explicit Account(authpb::User stored) : user(std::move(stored)) {}

    const authpb::User user;
    std::once_flag merged;
    Grants grants;  // Computed on first use: a role may have thousands of holders.
  };

  Grants Merge(const authpb::User& user) const;

  auth::Settings settings_;
  std::map<std::string, std::shared_ptr<Account>, std::less<>> accounts_;
  std::map<std::string, std::shared_ptr<const authpb::Role>, std::less<>> roles_;
  std::map<std::string, std::optional<std::string>> unwritten_;
};

}  // namespace keel::storage
