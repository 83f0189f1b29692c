#pragma once

#include <optional>
#include <string>
#include "absl/status/statusor.h"

namespace keel::server::zookeeper {

// The server's side of one SASL exchange. It offers no security layer. Not thread-safe.
class Mechanism {
 public:
  struct Step {
    std::optional<std::string> token;  // Clients tell a null token from an empty one.
    std::string proven_name = {};      // It is empty until the exchange is complete.
  };

  virtual ~Mechanism() = default;
  // Takes the client's next token, and may block. An error's text is for the log. No call follows an error or the end.
  virtual absl::StatusOr<Step> Take(const std::string& token) = 0;
};

}  // namespace keel::server::zookeeper
