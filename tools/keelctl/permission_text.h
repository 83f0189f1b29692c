#pragma once

// The keys of a permission, as they are typed and printed.

#include <CLI/CLI.hpp>
#include <string>

#include "absl/status/statusor.h"
#include "keel/auth.h"

namespace keel::ctl {

// KEY [END] [--prefix | --from-key]
struct KeyArguments {
  std::string key;
  std::string end;
  bool prefix = false;
  bool from_key = false;

  void AddTo(CLI::App* command);
  absl::StatusOr<Permission> ToPermission(Permission::Type type) const;
};

bool Includes(const Permission& permission, Permission::Type type);
// "k", "[a, b)" or "[a, <open ended>".
std::string IntervalText(const Permission& permission);
// The same, with " (prefix a)" where that applies.
std::string PermissionText(const Permission& permission);

}  // namespace keel::ctl
