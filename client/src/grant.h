#pragma once

// What one object of a recipe holds under its session, or is waiting for.

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/synchronization/mutex.h"
#include "absl/time/time.h"
#include "client/src/deadline.h"
#include "client/src/patience.h"
#include "client/src/tenure.h"
#include "keel/txn.h"

namespace keel::client {

// The bookkeeping that locks have in common: one thread acquires at a time, another may call it off, and what is held
// counts only while the session lives. Thread-safe; `client` must outlive it.
class Grant {
 public:
  struct Held {
    std::string key;
    int64_t token = 0;  // create_revision of the key.
    int mode = 0;       // The recipe's own.
    ResponseHeader header;
    std::string rivals;  // See Tenure::Claim.
  };

  Grant(Client& client, std::shared_ptr<SessionCore> session, std::string_view recipe)
      : patience_(client, std::move(session), recipe), tenure_(client.core(), patience_.session()) {}

  // Unless something is held already: runs `acquire`, which may block, and keeps what it returns; nullopt: it is
  // somebody else's. On nullopt and errors `acquire` has left no place behind but what it told Abandon(). True if held
  // now. kFailedPrecondition if held in another mode.
  absl::StatusOr<bool> Acquire(int mode, Deadline deadline,
                               const std::function<absl::StatusOr<std::optional<Held>>()>& acquire);
  // For `acquire`, at most once: gives up a place that it has, or may have. See Patience::Abandon.
  void Abandon(Txn leave);
  // Gives up what is held or was abandoned, or calls off who acquires. False if there was nothing. On errors nothing is
  // held any more, and what is left goes as after Abandon().
  absl::StatusOr<bool> Release();

  // Goes by the session's clock, and by what the Tenure has found.
  bool held() const;
  std::optional<int> mode() const;  // Of what is held; unset if nothing is.
  // Of what is or was held last.
  int64_t token() const;
  std::string key() const;
  ResponseHeader header() const;
  // Holds as long as the key of what was held last exists; never if nothing ever was.
  Compare IsOurs() const;

  Patience& patience() { return patience_; }

 private:
  // Stops holding, and abandons the key.
  void LetGo() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  bool IsIdle() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) { return !acquiring_; }
  // Who releases comes first: it would give up what somebody else has taken after it was called.
  bool IsFree() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) { return IsIdle() && releasing_ == 0; }

  Patience patience_;  // Called off: Release() came while some thread was acquiring.
  mutable absl::Mutex mu_;
  bool acquiring_ ABSL_GUARDED_BY(mu_) = false;
  int releasing_ ABSL_GUARDED_BY(mu_) = 0;  // Threads in Release().
  bool ours_ ABSL_GUARDED_BY(mu_) = false;
  bool is_there_ ABSL_GUARDED_BY(mu_) = false;  // The place of `last_`, whether or not it counts as ours.
  Held last_ ABSL_GUARDED_BY(mu_);
  Tenure tenure_ ABSL_GUARDED_BY(mu_);
};

// A key that no other object has: unix nanoseconds, as other clients of these recipes use.
std::string UniqueName();

}  // namespace keel::client
