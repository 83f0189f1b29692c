#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "storage/encryption/keyring.h"

namespace keel::server {

// Says where the keys of encryption at rest come from. Each field is one of the --encryption-* flags.
struct KeySources {
  std::string file;
  std::string command;
  std::vector<std::string> old_files;
  std::string old_command;
};

// Reads the files and runs the commands. An error names the flag, and never contains a key or a command.
absl::StatusOr<storage::Keyring> LoadKeys(const KeySources& sources);

}  // namespace keel::server
