#include "client/src/token_source.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "client/src/core.h"
#include "client/src/retry_policy.h"
#include "keel/auth.h"

namespace keel::client {
namespace {

constexpr absl::Duration kLoginSlice = absl::Milliseconds(100);

// Returns whether the token is printable ASCII. gRPC aborts the process on any other metadata.
bool IsSendable(const std::string& token) { return std::all_of(token.begin(), token.end(), absl::ascii_isprint); }

}  // namespace

absl::Status TokenSource::Check(const ClientOptions& options) {
  if (options.user.empty() && !options.password.empty()) return absl::InvalidArgumentError("a password needs a user");
  if (!options.user.empty() && !options.token.empty())
    return absl::InvalidArgumentError("give a user or a token, not both");
  if (!IsSendable(options.token))
    return absl::InvalidArgumentError("the token holds a line end or another unprintable character");
  return absl::OkStatus();
}

TokenSource::TokenSource(Core* core, const ClientOptions& options)
    : core_(*core), fixed_(options.user.empty() ? std::make_shared<std::string>(options.token) : nullptr) {}

TokenSource::Token TokenSource::Current() {
  if (fixed_ != nullptr) return fixed_;
  absl::ReaderMutexLock lock(&mu_);
  return token_;
}

void TokenSource::AwaitLogin(std::function<void(const absl::Status&)> done) {
  // Keeps the Core alive, because `done` may destroy the caller on another thread.
  const std::shared_ptr<Core> core = core_.shared_from_this();
  absl::ReleasableMutexLock lock(&mu_);
  if (token_ != nullptr || core->stopping()) {
    lock.Release();
    return done(core->stopping() ? Core::ClosedError() : absl::OkStatus());
  }
  const uint64_t waiter = ++last_waiter_;
  waiters_[waiter] = std::move(done);
  const bool begins = !std::exchange(logging_in_, true);
  lock.Release();
  core->timers().Schedule(kLoginSlice, [this, waiter](TimerThread::Outcome) { Release(waiter); });
  if (!begins) return;
  Auth(*core).AuthenticateAsync(core->options().user, core->options().password, {},
                                [this](const absl::StatusOr<AuthenticateResponse>& response) {
                                  if (!response.ok()) return LoggedIn(response.status());
                                  LoggedIn(response->token);
                                });
}

void TokenSource::Release(uint64_t waiter) {
  absl::ReleasableMutexLock lock(&mu_);
  const auto released = waiters_.extract(waiter);
  lock.Release();
  if (!released.empty()) released.mapped()(absl::OkStatus());
}

void TokenSource::LoggedIn(absl::StatusOr<std::string> token) {
  if (token.status().message() == "etcdserver: authentication is not enabled") {
    token = "";
    // The user's rights may come into force while a lock is held, and must then cover every key of its lease.
    core_.helper_keys_beside_name() = true;
  }
  if (token.ok() && !IsSendable(*token)) token = absl::InternalError("the server's token is not printable");
  absl::ReleasableMutexLock lock(&mu_);
  logging_in_ = false;
  if (token.ok()) token_ = std::make_shared<std::string>(*token);
  const auto waiters = std::exchange(waiters_, {});
  lock.Release();
  for (const auto& [id, done] : waiters) done(token.status());
}

bool TokenSource::Reject(const Token& used, std::string_view error) {
  if (fixed_ != nullptr || used == nullptr) return false;
  // Matches only the end of `error`, because a watch's cancel reason has the status code in front.
  if (!error.ends_with("invalid auth token") && !error.ends_with("revision of auth store is old") &&
      !error.ends_with("user name is empty")) {
    return false;
  }
  absl::MutexLock lock(&mu_);
  if (token_ == used) token_ = nullptr;
  return true;
}

bool IsLoginWorthRepeating(const absl::Status& status) {
  return absl::IsResourceExhausted(status) ||
         (IsWorthAnotherTry(status) && !absl::StartsWith(status.message(), "auth: "));
}

}  // namespace keel::client
