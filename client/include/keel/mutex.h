#pragma once

// A lock among processes, in order of arrival, with a fencing token.
//
//   auto session = keel::Session::Open(client, {.ttl = absl::Seconds(10)});
//   keel::Mutex mutex(client, **session, "locks/report");
//   if (auto s = mutex.Lock(absl::Now() + absl::Seconds(30)); !s.ok()) return s;
//   disk.Write(data, mutex.fencing_token());  // The disk refuses tokens lower than one it has seen.
//   auto done = client.kv().Commit(mutex.Guard(keel::Txn().Then(keel::Put("report", data))));
//   if (done.ok() && !done->succeeded) return LostTheLock();  // Nothing was written.
//   return mutex.Unlock();

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "keel/client.h"
#include "keel/lock_holder.h"
#include "keel/session.h"
#include "keel/txn.h"

namespace keel {

namespace client {
class Turn;
}  // namespace client

// The key is name + "/" + the session's lease in lowercase hex, attached to the lease; whoever has the lowest
// create_revision below name + "/" holds the lock. The Lock service and etcd's Go client use the same keys, so they
// exclude each other. The locks of Python's and Node's etcd3 packages use other keys and do NOT exclude this one.
// A waiter watches only the one before it. A helper key "__" + name + "/" + number goes with the object, or with
// the session: it keeps a request that was sent again, or comes late, from locking twice.
//
// Each object holds the lock for itself, whichever threads use it: two objects of one session exclude each other. A
// second one that exists at the same time has "-2" after its key, and so on. Two sessions that were given the same
// lease (SessionOptions::lease) are not told apart: lock with one of them only. Thread-safe; `client` and `session`
// must outlive it. The destructor does not unlock: the lock goes with Unlock(), also of a later object that has the key
// and locks again, or with the session. ScopedLock unlocks by itself.
class Mutex {
 public:
  Mutex(Client& client, Session& session, std::string_view name);
  // The value of the key names this process (see LockHolder). `options` adds a note, or leaves the value empty.
  Mutex(Client& client, Session& session, std::string_view name, const LockOptions& options);
  ~Mutex();
  Mutex(const Mutex&) = delete;
  Mutex& operator=(const Mutex&) = delete;

  // Blocks until the lock is ours; OK at once if it is already. On any error the place in the queue is given up: if no
  // server can be reached now, then in the background as soon as one can, even when this object is gone; and before the
  // next Lock(). While servers refuse writes for want of space (the NOSPACE alarm), a place that we may or may not have
  // cannot be given up: it goes when the alarm is off, or with the session.
  //   kDeadlineExceeded     `deadline` passed first
  //   kFailedPrecondition   "mutex: session is expired": the session was lost, before or while waiting
  //   others                as Kv::Commit, but the outcome is known: not held
  absl::Status Lock(absl::Time deadline = absl::InfiniteFuture());
  // True if it is ours now; false if somebody else has it. Never waits for another holder.
  absl::StatusOr<bool> TryLock(absl::Time deadline = absl::InfiniteFuture());
  // kFailedPrecondition "mutex: lock has already been released" if not locked, and no place was left in the queue. On
  // other errors held() is false all the same; the key then goes as above, or with another Unlock().
  absl::Status Unlock();

  // Like Lock(), without blocking. A waiter occupies no thread, even while the cluster does not answer.
  // `done` runs once on a callback thread, where it may block or destroy this object. Unlocking ends the wait with
  // kCancelled. So does the destructor, which waits for `done`. While another call is locking or unlocking this object,
  // `done` gets kFailedPrecondition at once.
  void LockAsync(absl::Time deadline, std::function<void(absl::Status)> done);
  // Like Unlock(), without blocking. held() is false on return, and `done` runs as for LockAsync().
  void UnlockAsync(std::function<void(absl::Status)> done);

  // False before anyone else can hold the lock: the answer goes by the session's clock (see Session), not by messages.
  // If the key is deleted, the lease revoked or the cluster rolled back, it turns false within a second of that, given
  // a member that answers. Unlock() or Lock() should still follow, because a restore can leave the key in the queue.
  // Between the answer and what is done with it time passes; only the token or Guard() closes that gap.
  bool held() const;
  // Grows with every holder of this name, for ever, also over deletions and restarts (it is the create_revision of the
  // key). 0 if never locked. The number of the last lock stays readable after it was lost.
  int64_t fencing_token() const;
  const std::string& key() const;
  // Of the response that made it ours.
  ResponseHeader header() const;

  // Holds if and only if the lock is still ours at the moment a transaction executes.
  Compare IsOwner() const;
  // The transaction with IsOwner() added to its conditions: a deposed holder changes nothing, not even by Else.
  // TxnResponse::lock_lost tells a lost lock from a failed condition of the caller.
  Txn Guard(Txn txn) const;

 private:
  const std::string record_;  // The value of the key.
  std::unique_ptr<client::Turn> turn_;
};

}  // namespace keel
