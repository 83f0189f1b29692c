#pragma once

// Reads and checks a directory of configuration files (docs/configuration.md, "Files").

#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace keel::ctl {

struct ConfigDirectory {
  std::map<std::string, std::string> files;  // By path below the directory; without the schemas.
  std::vector<std::string> skipped;          // Hidden files and editors' backups.
  int validated = 0;                         // Files that have a schema.
  std::set<std::string> unchecked;           // Each sentence names a part of a schema that had no effect.
};

// kInvalidArgument lists every file that is malformed or does not match its schema.
absl::StatusOr<ConfigDirectory> ReadConfigDirectory(const std::string& dir);

}  // namespace keel::ctl
