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

// Checks passwords in a job that nothing else waits for. A verified password is remembered as a keyed hash, so
// repeated logins cost no bcrypt.
//
// Attempts of one source (user and address) are answered in order, with a pause that grows with the failures. That
// holds for remembered passwords too: else the speed of an answer would confirm a guess without any bcrypt. Sources
// take turns. Thread-safe.
class PasswordChecker {
 public:
  struct Attempt {
    std::string user;
    std::string hash;  // Empty: there is no such user. All unknown users of an address are one source.
    std::string address;
    const std::string* password = nullptr;  // Valid until `done`.
    absl::Time deadline =
        absl::InfiniteFuture();  // The server's own: one that the client chose would let guesses skip the pause.
    // OK, errors::kLoginFailed, kTooManyRequests or kStopped; on any thread.
    absl::AnyInvocable<void(absl::Status)> done;
  };

  // `cost`: what the check of an unknown user costs.
  PasswordChecker(int cost, const Clock* clock, Scheduler* scheduler = &Scheduler::Real());
  ~PasswordChecker() { Stop(); }

  void Check(Attempt attempt);
  // Refuses what waits. Idempotent; by one thread.
  void Stop();

 private:
  struct Source {
    std::deque<Attempt> waiting;
    bool active = false;  // In `turns_`, or being checked.
    int failures = 0;
    absl::Time not_before = absl::InfinitePast();
    std::string last_wrong;  // Its fingerprint. A client that repeats one wrong password delays nobody.
  };

  std::string Fingerprint(const Attempt& attempt) const;
  bool Recall(const std::string& fingerprint) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Releases the lock during bcrypt.
  absl::Status Decide(const std::string& source, const Attempt& attempt) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void ForgetOld() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Answers one attempt whose turn has come. Returns false if there is none.
  bool Poll();
  absl::Duration Step();

  const int cost_;
  const Clock& clock_;
  const std::string key_;

  absl::Mutex mu_;
  absl::flat_hash_map<std::string, Source> sources_ ABSL_GUARDED_BY(mu_);  // Those that wait or have failed.
  std::list<std::string> turns_ ABSL_GUARDED_BY(mu_);
  size_t waiting_bytes_ ABSL_GUARDED_BY(mu_) = 0;
  absl::flat_hash_map<std::string, absl::Time> verified_ ABSL_GUARDED_BY(mu_);  // Last use, by fingerprint.
  absl::Time forgot_at_ ABSL_GUARDED_BY(mu_) = absl::InfinitePast();
  bool stopped_ ABSL_GUARDED_BY(mu_) = false;
  Job job_;
};

}  // namespace keel::server
