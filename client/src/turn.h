#pragma once

// A place in the queue below a name: what Mutex and Election have in common.

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/synchronization/mutex.h"
#include "absl/time/time.h"
#include "client/src/deadline.h"
#include "client/src/ledger.h"
#include "client/src/patience.h"
#include "client/src/pending_callbacks.h"
#include "client/src/session_core.h"
#include "client/src/tenure.h"
#include "keel/client.h"
#include "keel/kv.h"
#include "keel/txn.h"

namespace keel::client {

// The key is name + "/" + hex(lease), attached to the lease, and this object's own: see SessionCore::OwnKey. Whoever
// has the lowest create_revision below name + "/" has the turn; everybody else watches the key just before their own,
// so that a departure wakes one. What creates or changes the key goes through the Ledger, what deletes it names its
// create_revision: sent again, or delivered late, neither does anything to a later place. Thread-safe; `client` must
// outlive it.
class Turn {
 public:
  // `recipe` begins the texts of errors: "mutex" or "election".
  Turn(Client& client, std::shared_ptr<SessionCore> session, std::string_view name, std::string_view recipe);

  // Whether to stay in the queue when somebody is before us.
  enum class Wait { kYes, kNo };

  // Queues up with `value` in the key, and waits for the turn. True: it is ours. False: it is not, and Wait::kNo was
  // given. On false the place in the queue has been given up; on errors it has been, or will be as soon as a server can
  // be reached: see Patience::Abandon.
  absl::StatusOr<bool> Take(std::string_view value, Wait wait, Deadline deadline);
  // Puts another value into the key, provided that the turn is still ours.
  absl::Status Replace(std::string_view value, Deadline deadline);
  // Gives up the turn, provided that the queue's next is `key`: then it is theirs, and nobody else's can come between.
  absl::Status HandTo(std::string_view key, Deadline deadline);
  // Gives up the turn, the place in the queue, or what is left of an earlier one; a waiting Take() returns kCancelled.
  // False if there was nothing.
  absl::StatusOr<bool> Leave();

  // These are Take() and Leave() without a thread; see Mutex::LockAsync. `if_nothing` is the result where Leave()
  // returns false.
  void TakeAsync(const std::string& value, Deadline deadline, PendingCallbacks::Done done);
  void LeaveAsync(const absl::Status& if_nothing, PendingCallbacks::Done done);
  // Cancels a TakeAsync() and waits for all callbacks. A user of the two calls above must call it before destruction.
  void EndAsyncCalls();

  // Goes by the session's clock, and by what the Tenure has found.
  bool has_turn() const;
  int64_t token() const { return token_.load(std::memory_order_acquire); }
  const std::string& key() const { return *key_; }
  ResponseHeader header() const;
  // Holds as long as the key of this turn exists; never if there was no turn.
  Compare IsOurs() const;

 private:
  struct Place {
    int64_t revision = 0;  // create_revision of our key; 0: it does not exist.
    bool is_first = false;
    ResponseHeader header;
  };

  // Begins a Take(). REQUIRES: IsFree().
  Place Begin() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // The rest of a Take().
  Step<bool> TakeFrom(Waiting how, Place place, std::string value, Wait wait, Deadline deadline);
  // Ends a Take(): keeps the turn if `turn` is OK, and otherwise gives up the place.
  Step<bool> Conclude(Waiting how, const Place& place, absl::StatusOr<ResponseHeader> turn, bool is_behind);
  // Begins a Leave(). Returns whether there is anything to give up.
  bool BeginLeaving();
  // The rest of a Leave().
  Future<absl::Status> FinishLeaving(Waiting how);
  // Sets `taking_` as soon as no other call has it set.
  Future<bool> Occupy(Waiting how);
  // Clears `taking_`, or passes it to a suspended Occupy(). This object may be gone when it returns.
  void Vacate();
  // Passes `status` to `done` on a callback thread.
  void Report(const absl::Status& status, PendingCallbacks::Done done);
  // On errors `place` tells what there is to give up, unless it has been abandoned.
  Future<absl::Status> Enqueue(Waiting how, std::string_view value, Deadline deadline, Place* place);
  // Into our key, if it has this create_revision. kFailedPrecondition: it has not.
  Future<absl::Status> PutValue(Waiting how, std::string_view value, int64_t revision, Deadline deadline);
  // Until nobody is before `place`. Returns the header of the answer that showed it.
  Step<ResponseHeader> WaitForTurn(Waiting how, const Place& place, Deadline deadline);
  // Who is before us, and our own key. At `revision` if a member has it at once; else, and for 0, now, with `revision`
  // set to 0.
  Step<TxnResponse> Look(Waiting how, const Place& place, int64_t& revision, Deadline deadline);
  // Deletes our key if it has this create_revision.
  Txn Leaving(int64_t revision) const { return Txn().If(CreateRevisionOf(*key_) == revision).Then(Delete(*key_)); }
  // These set `ours_`, and begin or end the tenure.
  void Hold() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void LetGo() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  LeaseId lease() const { return patience_.session()->lease(); }
  bool session_lost() const { return patience_.session_lost(); }
  bool IsIdle() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) { return !taking_; }
  // Who leaves comes first: it would give up what somebody else has taken after it was called.
  bool IsFree() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) { return IsIdle() && leaving_ == 0; }

  Patience patience_;         // Called off: Leave() came while some thread was in Take().
  const std::string prefix_;  // name + "/"
  const std::shared_ptr<const std::string> key_;
  Ledger ledger_;
  PendingCallbacks callbacks_;

  std::atomic<int64_t> token_ = 0;  // create_revision of the last turn we had.
  mutable absl::Mutex mu_;
  bool taking_ ABSL_GUARDED_BY(mu_) = false;  // Some call is in Take(), or gives up our key.
  int leaving_ ABSL_GUARDED_BY(mu_) = 0;      // Calls of Leave() that wait for that one.
  std::vector<Promise<bool>> suspended_ ABSL_GUARDED_BY(mu_);  // Those of them that have no thread.
  bool ours_ ABSL_GUARDED_BY(mu_) = false;
  int64_t queued_ ABSL_GUARDED_BY(mu_) = 0;  // create_revision of our key; 0: there is none but what is abandoned.
  Tenure tenure_ ABSL_GUARDED_BY(mu_);
  ResponseHeader header_ ABSL_GUARDED_BY(mu_);
};

}  // namespace keel::client
