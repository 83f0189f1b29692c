#include "tools/keelctl/config/config_rights.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "keel/auth.h"
#include "records/release/stored_config.h"

namespace keel::ctl {
namespace {

absl::StatusOr<std::vector<Permission>> PermissionsForTask(const std::string& task, const std::string& prefix) {
  using Type = Permission::Type;
  if (task != "release" && task != "pull" && task != "view")
    return absl::InvalidArgumentError(absl::StrCat("'", task, "' is not release, pull or view"));
  const Type files = task == "release" ? Type::kReadWrite : Type::kRead;
  const bool pulls = task == "pull";
  return std::vector{Permission::OnPrefix(prefix, files), Permission::OnPrefix(records::StagedKey(prefix), files),
                     Permission::OnPrefix(pulls ? release::HeadKey(prefix) : release::PreviousKey(prefix), files),
                     Permission::OnPrefix(records::ReportsPrefix(prefix), pulls ? Type::kWrite : Type::kRead)};
}

}  // namespace

absl::Status GrantConfigRights(Auth& auth, const std::string& role, const std::string& task, const std::string& prefix,
                               std::ostream& out) {
  KEEL_ASSIGN_OR_RETURN(std::vector<Permission> wanted, PermissionsForTask(task, prefix));
  KEEL_ASSIGN_OR_RETURN(const NamesResponse roles, auth.ListRoles());
  if (std::ranges::count(roles.names, role) == 0) {
    KEEL_RETURN_IF_ERROR(auth.AddRole(role).status());
    out << "created the role " << role << "\n";
  }
  KEEL_ASSIGN_OR_RETURN(const RoleResponse held, auth.GetRole(role));
  for (Permission& permission : wanted) {
    // A grant replaces the one on the same keys.
    for (const Permission& other : held.permissions) {
      if (other.key == permission.key && other.range_end == permission.range_end && other.type != permission.type)
        permission.type = Permission::Type::kReadWrite;
    }
    KEEL_RETURN_IF_ERROR(auth.GrantPermission(role, permission).status());
    out << role << " has " << (permission.type == Permission::Type::kWrite ? "" : "read")
        << (permission.type == Permission::Type::kRead ? "" : "write") << " on the prefix " << permission.key << "\n";
  }
  return absl::OkStatus();
}

}  // namespace keel::ctl
