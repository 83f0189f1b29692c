#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "absl/synchronization/mutex.h"
#include "keel/options.h"

namespace keel::client {

class Core;

// Provides the token that calls carry. If a user is configured and there is no token, it logs in once for all waiting
// calls. Thread-safe.
class TokenSource {
 public:
  // An empty token means that calls carry none, as when authentication is disabled.
  using Token = std::shared_ptr<const std::string>;

  // Returns kInvalidArgument if the credentials contradict each other.
  static absl::Status Check(const ClientOptions& options);
  TokenSource(Core* core, const ClientOptions& options);

  // Returns null if the caller must call AwaitLogin() first.
  Token Current();
  // Calls `done` with the result of the login. If the login is still running after a short time, calls `done` with OK
  // anyway, so that the caller can check its deadline and cancellation before it waits again.
  void AwaitLogin(std::function<void(const absl::Status&)> done);
  // Reports that a call with the token `used` failed with `error`. Returns true if nothing was executed and a new token
  // may help.
  bool Reject(const Token& used, std::string_view error);

 private:
  void Release(uint64_t waiter);
  void LoggedIn(absl::StatusOr<std::string> token);

  Core& core_;
  const Token fixed_;  // The configured token, or null if the client logs in as a user.

  absl::Mutex mu_;
  Token token_ ABSL_GUARDED_BY(mu_);
  bool logging_in_ ABSL_GUARDED_BY(mu_) = false;
  uint64_t last_waiter_ ABSL_GUARDED_BY(mu_) = 0;
  std::map<uint64_t, std::function<void(const absl::Status&)>> waiters_ ABSL_GUARDED_BY(mu_);
};

// Whether a login that failed with `status` may succeed later with the same password.
bool IsLoginWorthRepeating(const absl::Status& status);

}  // namespace keel::client
