#pragma once

// The configuration file: YAML (or JSON) whose keys are flag names (docs/compatibility.md, "Configuration file").

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"

namespace keel::keeld {

struct ConfigFile {
  // (flag name, value) pairs in the file's order. Keys may be in capitals. Lists become comma-separated; keys of the
  // blocks client-transport-security, peer-transport-security, discovery-config and socket-options become the flags
  // they stand for; a duration without a unit becomes "<n>ns". Empty values are left out.
  std::vector<std::pair<std::string, std::string>> settings;
  // Keys with a value that stand for no flag; "block.key" in a block.
  std::vector<std::string> unknown_keys;
  std::string warning;  // It is empty unless the syntax breaks the standard.
};

// kInvalidArgument names line or key.
absl::StatusOr<ConfigFile> ParseConfigFile(std::string_view text);

// Reads the file first. kNotFound: it cannot be read.
absl::StatusOr<ConfigFile> ReadConfigFile(const std::string& path);

// Like ReadConfigFile(), but a file with an error gives the settings of those lines that are valid by themselves.
ConfigFile SalvageConfigFile(const std::string& path);

}  // namespace keel::keeld
