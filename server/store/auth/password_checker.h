#pragma once

#include <deque>
#include <list>
#include <string>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/synchronization/mutex.h"
#include "base/clock.h"
#include "base/job.h"

namespace keel::server {

// Checks passwords in a dedicated job, so that bcrypt blocks no other work. A verified password is remembered as a
// keyed hash, so repeated logins cost no bcrypt.
//
// Attempts from one source (user and address) are answered in order, with a delay that grows with each failure. Cached
// passwords are delayed too, or an attacker could test guesses by the response time. Sources are served round robin.
// Thread-safe.
class PasswordChecker {
 public:
  struct Attempt {
    std::string user;
    std::string hash;  // Empty for an unknown user. All unknown users at one address count as one source.
    std::string address;
    const std::string* password = nullptr;  // Valid until `done`.
    // This must not be the client's deadline, or an attacker could use a short one to skip the delay after failures.
    absl::Time deadline = absl::InfiniteFuture();
    // Called on any thread with OK, errors::kLoginFailed, kTooManyRequests or kStopped.
    absl::AnyInvocable<void(absl::Status)> done;
  };

  // `cost` is the bcrypt cost of the dummy check for an unknown user.
  PasswordChecker(int cost, const Clock* clock, Scheduler* scheduler = &Scheduler::Real());
  ~PasswordChecker() { Stop(); }

  void Check(Attempt attempt);
  // Refuses the waiting attempts. Idempotent. Only one thread may call it.
  void Stop();

 private:
  struct Source {
    std::deque<Attempt> waiting;
    bool active = false;  // The source is in `turns_` or is being checked.
    int failures = 0;
    absl::Time not_before = absl::InfinitePast();
    // The fingerprint of the last wrong password. Repeating that password costs no bcrypt and adds no pause.
    std::string last_wrong;
  };

  std::string Fingerprint(const Attempt& attempt) const;
  bool Recall(const std::string& fingerprint) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Checks the attempt's password. Releases the lock during bcrypt.
  absl::Status Decide(const std::string& source, const Attempt& attempt) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void ForgetOld() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Answers one attempt whose turn has come. Returns false if there is none.
  bool Poll();
  absl::Duration Step();

  const int cost_;
  const Clock& clock_;
  const std::string key_;

  absl::Mutex mu_;
  // The sources that are waiting or have failed.
  absl::flat_hash_map<std::string, Source> sources_ ABSL_GUARDED_BY(mu_);
  std::list<std::string> turns_ ABSL_GUARDED_BY(mu_);
  size_t waiting_bytes_ ABSL_GUARDED_BY(mu_) = 0;
  // Maps the keyed hash of each verified password to the time of its last use.
  absl::flat_hash_map<std::string, absl::Time> verified_ ABSL_GUARDED_BY(mu_);
  absl::Time forgot_at_ ABSL_GUARDED_BY(mu_) = absl::InfinitePast();
  bool stopped_ ABSL_GUARDED_BY(mu_) = false;
  Job job_;
};

}  // namespace keel::server
