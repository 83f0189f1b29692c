#pragma once

#include <map>
#include <string>
#include "absl/status/statusor.h"

namespace keel::ctl {

// The file of `keelctl context`: $KEELCTL_CONFIG, or keel/contexts.json in the user's configuration directory.
struct SavedContexts {
  using Flags = std::map<std::string, std::string>;  // The values of global flags, by name.

  // A missing file holds no context.
  static absl::StatusOr<SavedContexts> Load();
  absl::Status Save() const;
  // Returns kNotFound, with the names that exist, unless there is a context of this name.
  absl::Status CheckHas(const std::string& name) const;

  std::string current;  // Empty if no context is in use.
  std::map<std::string, Flags> contexts;
};

}  // namespace keel::ctl
