#pragma once

// Users, roles and their permissions. To log in, set ClientOptions::user and password.
//
//   keel::Auth& auth = client.auth();
//   auto done = auth.AddRole("billing");
//   if (done.ok()) done = auth.GrantPermission("billing", keel::Permission::OnPrefix("/billing/"));
//   if (done.ok()) done = auth.AddUser("alice", "her password");
//   if (done.ok()) done = auth.GrantRole("alice", "billing");
//   if (!done.ok()) return done.status();

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "keel/options.h"
#include "keel/types.h"

namespace keel {

namespace client {
class Core;
}  // namespace client

// A permission names full keys: ClientOptions::key_prefix does not apply.
struct Permission {
  enum class Type { kRead = 0, kWrite = 1, kReadWrite = 2 };

  // An empty prefix matches every key.
  static Permission OnPrefix(std::string_view prefix, Type type = Type::kReadWrite);

  Type type = Type::kRead;
  std::string key = {};
  // The exclusive end of the range. An empty string selects only `key`, and "\0" selects all keys from `key` on.
  std::string range_end = {};

  friend bool operator==(const Permission&, const Permission&) = default;
};

struct AuthResponse {
  ResponseHeader header = {};
};

struct AuthStatusResponse {
  ResponseHeader header = {};
  bool enabled = false;
  uint64_t auth_revision = 0;  // Grows with every change of users and roles.
};

struct AuthenticateResponse {
  ResponseHeader header = {};
  std::string token = {};
};

struct NamesResponse {
  ResponseHeader header = {};
  std::vector<std::string> names = {};  // Sorted.
};

struct RoleResponse {
  ResponseHeader header = {};
  std::vector<Permission> permissions = {};  // Sorted by key.
};

// Thread-safe, and valid as long as its Client. Errors have the same codes as in Kv, and kFailedPrecondition means that
// a user or role is missing or exists already. While authentication is enabled, a call without the role "root" fails
// with kPermissionDenied, unless its comment says otherwise.
class Auth {
 public:
  explicit Auth(client::Core& core) : core_(core) {}
  Auth(const Auth&) = delete;
  Auth& operator=(const Auth&) = delete;

  // Enables authentication. Returns kFailedPrecondition if there is no user "root" with the role "root".
  absl::StatusOr<AuthResponse> Enable(const CallOptions& call = {});
  absl::StatusOr<AuthResponse> Disable(const CallOptions& call = {});
  // This call needs no role.
  absl::StatusOr<AuthStatusResponse> Status(const CallOptions& call = {});
  // Returns a token for ClientOptions::token or an HTTP header, or kInvalidArgument for a wrong user or password.
  absl::StatusOr<AuthenticateResponse> Authenticate(std::string_view user, std::string_view password,
                                                    const CallOptions& call = {});
  // Without a password the user is identified by a client certificate only.
  absl::StatusOr<AuthResponse> AddUser(std::string_view user, std::optional<std::string_view> password,
                                       const CallOptions& call = {});
  // Deleting a user or changing the password invalidates the user's tokens.
  absl::StatusOr<AuthResponse> DeleteUser(std::string_view user, const CallOptions& call = {});
  absl::StatusOr<AuthResponse> ChangePassword(std::string_view user, std::string_view password,
                                              const CallOptions& call = {});
  // Returns the user's roles. Any user may ask for their own roles.
  absl::StatusOr<NamesResponse> GetUser(std::string_view user, const CallOptions& call = {});
  absl::StatusOr<NamesResponse> ListUsers(const CallOptions& call = {});
  absl::StatusOr<AuthResponse> GrantRole(std::string_view user, std::string_view role, const CallOptions& call = {});
  absl::StatusOr<AuthResponse> RevokeRole(std::string_view user, std::string_view role, const CallOptions& call = {});
  absl::StatusOr<AuthResponse> AddRole(std::string_view role, const CallOptions& call = {});
  absl::StatusOr<AuthResponse> DeleteRole(std::string_view role, const CallOptions& call = {});
  // Returns the role's permissions. Any user may ask about a role that they hold.
  absl::StatusOr<RoleResponse> GetRole(std::string_view role, const CallOptions& call = {});
  absl::StatusOr<NamesResponse> ListRoles(const CallOptions& call = {});
  // Adds the permission to the role, replacing any permission on exactly the same keys.
  absl::StatusOr<AuthResponse> GrantPermission(std::string_view role, const Permission& permission,
                                               const CallOptions& call = {});
  // Removes the permission on exactly these keys, whatever its type.
  absl::StatusOr<AuthResponse> RevokePermission(std::string_view role, const Permission& permission,
                                                const CallOptions& call = {});

  // These are the asynchronous forms of the calls above; see Callback. `done` may run before the call returns.
  void EnableAsync(const CallOptions& call, Callback<AuthResponse> done);
  void DisableAsync(const CallOptions& call, Callback<AuthResponse> done);
  void StatusAsync(const CallOptions& call, Callback<AuthStatusResponse> done);
  void AuthenticateAsync(std::string_view user, std::string_view password, const CallOptions& call,
                         Callback<AuthenticateResponse> done);
  void AddUserAsync(std::string_view user, std::optional<std::string_view> password, const CallOptions& call,
                    Callback<AuthResponse> done);
  void DeleteUserAsync(std::string_view user, const CallOptions& call, Callback<AuthResponse> done);
  void ChangePasswordAsync(std::string_view user, std::string_view password, const CallOptions& call,
                           Callback<AuthResponse> done);
  void GetUserAsync(std::string_view user, const CallOptions& call, Callback<NamesResponse> done);
  void ListUsersAsync(const CallOptions& call, Callback<NamesResponse> done);
  void GrantRoleAsync(std::string_view user, std::string_view role, const CallOptions& call,
                      Callback<AuthResponse> done);
  void RevokeRoleAsync(std::string_view user, std::string_view role, const CallOptions& call,
                       Callback<AuthResponse> done);
  void AddRoleAsync(std::string_view role, const CallOptions& call, Callback<AuthResponse> done);
  void DeleteRoleAsync(std::string_view role, const CallOptions& call, Callback<AuthResponse> done);
  void GetRoleAsync(std::string_view role, const CallOptions& call, Callback<RoleResponse> done);
  void ListRolesAsync(const CallOptions& call, Callback<NamesResponse> done);
  void GrantPermissionAsync(std::string_view role, const Permission& permission, const CallOptions& call,
                            Callback<AuthResponse> done);
  void RevokePermissionAsync(std::string_view role, const Permission& permission, const CallOptions& call,
                             Callback<AuthResponse> done);

 private:
  client::Core& core_;
};

}  // namespace keel
