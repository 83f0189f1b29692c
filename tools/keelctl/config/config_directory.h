#pragma once

// Reads and checks a directory of configuration files (docs/config-releases.md, "Files").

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
  std::set<std::string> unchecked;   // The files, values and parts of a schema that were not checked.
  std::set<std::string> warnings;
};

struct ConfigDirectoryOptions {
  std::vector<std::string> included;   // Patterns of files that would otherwise be skipped.
  std::vector<std::string> unchecked;  // Patterns of files that are taken as they are.
  bool ignores_modes = false;
};

// Reads and validates the files below `dir`. Returns kInvalidArgument, listing every malformed or invalid file.
absl::StatusOr<ConfigDirectory> ReadConfigDirectory(const std::string& dir, const ConfigDirectoryOptions& options);

}  // namespace keel::ctl
