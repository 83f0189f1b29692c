#include "tools/keelctl/access/permission_text.h"

#include <CLI/CLI.hpp>

#include "absl/strings/str_cat.h"

namespace keel::ctl {

void KeyArguments::AddTo(CLI::App* command) {
  command->add_option("key", key, "the key, or the first of a range")->required();
  command->add_option("end", end, "the end of the range, which is not part of it");
  command->add_flag("--prefix", prefix, "all keys that begin with KEY");
  command->add_flag("--from-key", from_key, "all keys from KEY on");
}

absl::StatusOr<Permission> KeyArguments::ToPermission(Permission::Type type) const {
  if (prefix && from_key) return absl::InvalidArgumentError("--from-key and --prefix flags are mutually exclusive");
  if (!prefix && !from_key) return Permission{type, key, end};
  if (!end.empty())
    return absl::InvalidArgumentError(
        absl::StrCat("unexpected endkey argument with ", prefix ? "--prefix" : "--from-key", " flag"));
  if (prefix || key.empty()) return Permission::OnPrefix(key, type);
  return Permission{type, key, std::string(1, '\0')};
}

bool Includes(const Permission& permission, Permission::Type type) {
  return permission.type == type || permission.type == Permission::Type::kReadWrite;
}

std::string IntervalText(const Permission& permission) {
  if (permission.range_end.empty()) return permission.key;
  const bool is_open = permission.range_end == std::string(1, '\0');
  return absl::StrCat("[", permission.key, ", ", is_open ? "<open ended>" : permission.range_end + ")");
}

std::string PermissionText(const Permission& permission) {
  if (permission != Permission::OnPrefix(permission.key, permission.type)) return IntervalText(permission);
  return absl::StrCat(IntervalText(permission), " (prefix ", permission.key, ")");
}

}  // namespace keel::ctl
