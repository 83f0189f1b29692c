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

// The token that calls carry. With a user, it logs in when a call finds none: once for all that wait. Thread-safe.
class TokenSource {
 public:
  // Empty text: calls go without, as while authentication is disabled.
  using Token = std::shared_ptr<const std::string>;

  // kInvalidArgument: the credentials do not go together.
  static absl::Status Check(const ClientOptions& options);
  TokenSource(Core* core, const ClientOptions& options);

  // Null: AwaitLogin() has to come first.
  Token Current();
  // Calls `done` with the result of the login, or with OK after a moment in which there was none, so that the caller
  // can look at its own deadline and cancellation.
  void AwaitLogin(std::function<void(const absl::Status&)> done);
  // A server has answered `error` to a call with `used`. True: nothing was executed, and a new token may help.
  bool Reject(const Token& used, std::string_view error);

 private:
  void Release(uint64_t waiter);
  void LoggedIn(absl::StatusOr<std::string> token);

  Core& core_;
  const Token fixed_;  // Null: there is a user.

  absl::Mutex mu_;
  Token token_ ABSL_GUARDED_BY(mu_);
  bool logging_in_ ABSL_GUARDED_BY(mu_) = false;
  uint64_t last_waiter_ ABSL_GUARDED_BY(mu_) = 0;
  std::map<uint64_t, std::function<void(const absl::Status&)>> waiters_ ABSL_GUARDED_BY(mu_);
};

// Whether a login that failed so may succeed later with the same password.
bool IsLoginWorthRepeating(const absl::Status& status);

}  // namespace keel::client
