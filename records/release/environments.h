#pragma once

// Compares two configurations, and releases the files of one to the other (docs/config-releases.md, "Environments").

#include <optional>
#include <string>
#include <vector>

#include "records/release/stored_config.h"

namespace keel::release {

struct CopyOrder {
  std::string source = {};                       // The prefix as the user has given it.
  std::optional<int64_t> number = std::nullopt;  // nullopt takes the files in force.
  std::vector<std::string> kept = {};            // Files that match these patterns stay as the target has them.
};

struct Copy {
  Contents contents;  // What the target would have.
  std::string origin;
  Files unverified;  // No release has checked these files against these schemas.
  std::vector<std::string> warnings;
};

absl::StatusOr<Copy> ReadCopy(const Commit& commit, const StoredConfig& target, const CopyOrder& order);

}  // namespace keel::release
