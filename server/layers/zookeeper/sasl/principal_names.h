#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>
#include "absl/status/statusor.h"

namespace keel::server::zookeeper {

// Turns a proven name, such as app/host@REALM, into the id that ACLs of the scheme `sasl` have. Immutable.
class PrincipalNames {
 public:
  struct Options {
    std::string rules = "DEFAULT";  // As in zookeeper.security.auth_to_local.
    bool removes_host = false;
    bool removes_realm = false;
  };

  static absl::StatusOr<PrincipalNames> Create(const Options& options, const std::string& default_realm);

  // A name that no rule matches stays whole, so that a foreign realm cannot pass for the own one.
  std::string IdOf(const std::string& principal) const;

 private:
  // Takes the realm and then the parts of the name, and returns the short name if the rule matches.
  using Rule = std::function<std::optional<std::string>(const std::vector<std::string>& parts)>;

  Options options_;
  std::vector<Rule> rules_;
};

}  // namespace keel::server::zookeeper
