#include "server/store/auth/password_checker.h"

#include <openssl/rand.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/errors.h"
#include "base/sha256.h"
#include "server/store/auth/password.h"

namespace keel::server {
namespace {

constexpr int kFailuresWithoutPause = 3;
constexpr absl::Duration kFirstPause = absl::Milliseconds(125);
constexpr int kPauseDoublingsMax = 4;
// A verified password is forgotten this long after its last use, and a failure count this long after the last failure.
// Adding an entry takes one bcrypt run, so only a bounded number can be added in this time.
constexpr absl::Duration kRetention = absl::Minutes(10);
constexpr absl::Duration kForgetInterval = absl::Minutes(1);
constexpr size_t kWaitingPerSourceMax = 16384;
constexpr size_t kWaitingBytesMax = 64u << 20;

size_t WeightOf(const PasswordChecker::Attempt& attempt) {
  return attempt.user.size() + attempt.password->size() + 1024;
}

std::string RandomKey() {
  unsigned char key[kSha256Bytes];
  KEEL_CHECK_EQ(RAND_bytes(key, sizeof key), 1);
  return {std::begin(key), std::end(key)};
}

}  // namespace

PasswordChecker::PasswordChecker(int cost, const Clock* clock, Scheduler* scheduler)
    : cost_(cost), clock_(*clock), key_(RandomKey()), job_("passwords", [this] { return Step(); }, scheduler) {
  job_.Start(Job::kUntilWoken);
}

std::string PasswordChecker::Fingerprint(const Attempt& attempt) const {
  Sha256 digest;
  digest.Update(absl::StrCat(key_, attempt.user.size(), ":", attempt.user, attempt.hash, ":"));
  digest.Update(*attempt.password);
  return digest.Finish();
}

bool PasswordChecker::Recall(const std::string& fingerprint) {
  const auto found = verified_.find(fingerprint);
  if (found == verified_.end()) return false;
  found->second = clock_.Now();
  return true;
}

void PasswordChecker::Check(Attempt attempt) {
  const std::string fingerprint = Fingerprint(attempt);
  const std::string name = absl::StrCat(attempt.address, " ", attempt.hash.empty() ? "" : attempt.user);
  absl::Status answer;
  {
    absl::MutexLock lock(&mu_);
    const auto known = sources_.find(name);
    if (stopped_) {
      answer = errors::kStopped();
    } else if (waiting_bytes_ >= kWaitingBytesMax ||
               (known != sources_.end() && known->second.waiting.size() >= kWaitingPerSourceMax)) {
      answer = errors::kTooManyRequests();
    } else if (known != sources_.end() || !Recall(fingerprint)) {
      Source& source = sources_[name];
      waiting_bytes_ += WeightOf(attempt);
      source.waiting.push_back(std::move(attempt));
      if (!std::exchange(source.active, true)) turns_.push_back(name);
      job_.Wake();
      return;
    }
  }
  attempt.done(std::move(answer));
}

bool PasswordChecker::Poll() {
  absl::ReleasableMutexLock lock(&mu_);
  ForgetOld();
  const absl::Time now = stopped_ ? absl::InfiniteFuture() : clock_.Now();
  const auto turn = std::find_if(turns_.begin(), turns_.end(), [&](const std::string& name) {
    mu_.AssertHeld();
    return sources_[name].not_before <= now;
  });
  if (turn == turns_.end()) return false;
  const std::string name = std::move(*turn);
  turns_.erase(turn);
  Attempt attempt = std::move(sources_[name].waiting.front());
  sources_[name].waiting.pop_front();
  waiting_bytes_ -= WeightOf(attempt);
  absl::Status answer = Decide(name, attempt);

  Source& source = sources_[name];
  source.active = !source.waiting.empty();
  if (source.active) {
    // Puts the source at the front of the queue if its next password is already verified, because that needs no bcrypt.
    const bool is_cheap = answer.ok() && verified_.contains(Fingerprint(source.waiting.front()));
    turns_.insert(is_cheap ? turns_.begin() : turns_.end(), name);
  } else if (source.failures == 0) {
    sources_.erase(name);
  }
  lock.Release();
  attempt.done(std::move(answer));
  return true;
}

absl::Status PasswordChecker::Decide(const std::string& source, const Attempt& attempt) {
  if (stopped_) return errors::kStopped();
  if (clock_.Now() >= attempt.deadline) return errors::kTooManyRequests();
  const std::string fingerprint = Fingerprint(attempt);
  if (fingerprint == sources_[source].last_wrong) return errors::kLoginFailed();
  bool matches = Recall(fingerprint);
  if (!matches) {
    mu_.Unlock();
    if (attempt.hash.empty()) HashPassword("", cost_).IgnoreError();
    matches = MatchesHash(*attempt.password, attempt.hash);
    mu_.Lock();
  }
  Source& state = sources_[source];
  if (matches) {
    verified_[fingerprint] = clock_.Now();
    state.failures = 0;
    return absl::OkStatus();
  }
  state.last_wrong = fingerprint;
  const int doublings = std::min(state.failures++ - kFailuresWithoutPause, kPauseDoublingsMax);
  state.not_before = clock_.Now() + (doublings < 0 ? absl::ZeroDuration() : kFirstPause * (1 << doublings));
  return errors::kLoginFailed();
}

void PasswordChecker::ForgetOld() {
  if (clock_.Now() - forgot_at_ < kForgetInterval) return;
  forgot_at_ = clock_.Now();
  const absl::Time old = forgot_at_ - kRetention;
  absl::erase_if(verified_, [old](const auto& entry) { return entry.second < old; });
  absl::erase_if(sources_, [old](const auto& entry) { return !entry.second.active && entry.second.not_before < old; });
}

absl::Duration PasswordChecker::Step() {
  if (Poll()) return absl::ZeroDuration();
  absl::MutexLock lock(&mu_);
  return turns_.empty() ? kForgetInterval : kFirstPause;
}

void PasswordChecker::Stop() {
  {
    absl::MutexLock lock(&mu_);
    stopped_ = true;
  }
  job_.Stop();
  while (Poll()) {
  }
}

}  // namespace keel::server
