#pragma once

// Reads and checks a directory of configuration files (docs/configuration.md, "Files").

#include <map>
#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace keel::ctl {

struct ConfigDirectory {
  std::map<std::string, std::string> files;  // By path below the directory; without the schemas.
  std::vector<std::string> skipped;          // Hidden files and editors' backups.
  int validated = 0;                         // Files that have a schema.
};

// kInvalidArgument lists every file that is malformed or does not match its schema. Forks; see CheckDocument().
absl::StatusOr<ConfigDirectory> ReadConfigDirectory(const std::string& dir);

}  // namespace keel::ctl
