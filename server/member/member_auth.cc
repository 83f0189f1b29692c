#include "server/member/member_auth.h"

#include "base/status_macros.h"

namespace keel::server {

absl::StatusOr<AuthOptions> ReadAuthOptions(const Config& config) {
  AuthOptions options;
  KEEL_ASSIGN_OR_RETURN(options.tokens, ReadTokenOptions(config.auth_token, absl::Seconds(config.auth_token_ttl)));
  if (config.bcrypt_cost >= kBcryptCostMin && config.bcrypt_cost <= kBcryptCostMax) {
    options.bcrypt_cost = config.bcrypt_cost;
  } else {
    KEEL_LOG_WARN("--bcrypt-cost is not within 4 to 31; using the default",
                  {{"given", config.bcrypt_cost}, {"default", options.bcrypt_cost}});
  }
  return options;
}

}  // namespace keel::server
