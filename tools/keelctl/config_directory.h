#pragma once

// Reads and checks a directory of configuration files (docs/configuration.md, "Files").

#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace keel::ctl {

struct ConfigDirectory {
  std::map<std::string, std::string> files;  // Maps each relative path to its contents. Schemas are left out.
  std::map<std::string, std::string> schemas;
  std::vector<std::string> skipped;  // Hidden files and editors' backups.
  int validated = 0;                 // The number of files checked against a schema.
  std::set<std::string> unchecked;   // Warnings about parts of a schema that had no effect.
};

// Reads and validates the files below `dir`. Returns kInvalidArgument, listing every malformed or invalid file.
absl::StatusOr<ConfigDirectory> ReadConfigDirectory(const std::string& dir);

}  // namespace keel::ctl
