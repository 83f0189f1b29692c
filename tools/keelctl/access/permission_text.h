#pragma once

// Parses and formats the key range of a permission.

#include <string>

#include "absl/status/statusor.h"
#include "keel/auth.h"

namespace CLI {
class App;
}

namespace keel::ctl {

// Holds the arguments KEY [END] [--prefix | --from-key].
struct KeyArguments {
  std::string key;
  std::string end;
  bool prefix = false;
  bool from_key = false;

  void AddTo(CLI::App* command);
  absl::StatusOr<Permission> ToPermission(Permission::Type type) const;
};

bool Includes(const Permission& permission, Permission::Type type);
// Formats the permission's keys as "k", "[a, b)" or "[a, <open ended>".
std::string IntervalText(const Permission& permission);
// Like IntervalText(), but appends " (prefix a)" if the keys are those of a prefix.
std::string PermissionText(const Permission& permission);

}  // namespace keel::ctl
