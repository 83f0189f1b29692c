#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "absl/synchronization/mutex.h"
#include "absl/time/clock.h"
#include "server/store/auth/token_options.h"
#include "storage/state/auth_book.h"

namespace keel::server {

// Issues tokens and maps them back to users. A signature is verified once, and the result is cached. Thread-safe.
class Tokens {
 public:
  // Lifetimes use the wall clock, the only clock that members and other issuers share.
  Tokens(
      const TokenOptions& options, uint64_t cluster_id, std::function<absl::Time()> now = [] { return absl::Now(); });

  // Returns the public key that must be added to `book` to make this member's tokens valid, or nullopt if none is
  // missing.
  std::optional<std::string> MissingKey(const storage::AuthBook& book) const;

  // Returns a new token for `user`. `founding` identifies this incarnation of the cluster, and changes with each
  // restore (StateStore::beginning()).
  absl::StatusOr<std::string> Issue(const std::string& user, uint64_t revision, uint64_t founding = 0);

  // Returns null for an invalid or expired token. Using a simple token extends its life on this member. Authorize()
  // checks whether the user and the password are still the same.
  std::shared_ptr<const auth::Identity> Identify(
      std::string_view token, const storage::AuthBook& book,
      absl::FunctionRef<uint64_t()> founding = [] { return uint64_t{0}; });

 private:
  struct Verified {
    std::shared_ptr<const auth::Identity> identity;
    absl::Time expires;
  };
  struct Issued {
    uint64_t revision = 0;
    std::string token;
  };

  const bool is_jwt_;
  const bool accepts_foreign_;
  const SigningKey key_;
  const std::string public_key_;  // Verifies this process's simple tokens.
  const absl::Duration ttl_;
  const uint64_t cluster_id_;
  const std::function<absl::Time()> now_;

  absl::Mutex verified_mu_;
  absl::flat_hash_map<std::string, Verified> verified_ ABSL_GUARDED_BY(verified_mu_);

  // Logins of a user within one second have the same claims, and share a signature.
  absl::Mutex issued_mu_;
  int64_t issued_expiry_ ABSL_GUARDED_BY(issued_mu_) = 0;
  absl::flat_hash_map<std::string, Issued> issued_ ABSL_GUARDED_BY(issued_mu_);
};

}  // namespace keel::server
