#pragma once

#include <map>
#include <string>
#include <string_view>
#include "absl/status/statusor.h"

namespace keel::server::zookeeper {

using Passwords = std::map<std::string, std::string>;  // The key is the user's name.

// What a server takes from its section of a JAAS file.
struct JaasSection {
  Passwords passwords;  // These are the options user_NAME.
  std::string keytab;   // It is empty if no module names one.
};

// An error names the line, and quotes nothing, since the file holds passwords.
absl::StatusOr<JaasSection> ParseJaas(std::string_view text, const std::string& section);

}  // namespace keel::server::zookeeper
