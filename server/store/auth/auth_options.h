#pragma once

#include <functional>

#include "absl/status/status.h"
#include "server/store/auth/password.h"
#include "server/store/auth/token_options.h"

namespace keel::server {

struct AuthOptions {
  TokenOptions tokens;
  int bcrypt_cost = kBcryptCostDefault;
  // Checks, before the first user or role is made, that every member can apply such changes. It may block.
  std::function<absl::Status()> check_members = [] { return absl::OkStatus(); };
};

}  // namespace keel::server
