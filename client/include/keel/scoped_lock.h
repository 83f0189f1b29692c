#pragma once

// A lock that is released when its scope ends.
//
//   auto lock = keel::ScopedLock::Acquire(client, session, "locks/report", absl::Now() + absl::Seconds(30));
//   if (!lock.ok()) return lock.status();
//   auto done = client.kv().Commit(lock->Guard(keel::Txn().Then(keel::Put("report", data))));
//   if (!done.ok()) return done.status();
//   if (!done->succeeded) return LostTheLock();

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>

#include "keel/mutex.h"

namespace keel {

// Owns a locked Mutex. Each object has its own, so two scopes exclude each other even within one session.
// Thread-compatible; `client` and `session` must outlive it. A moved-from object holds nothing.
class [[nodiscard]] ScopedLock {
 public:
  // Blocks until the lock is held. Errors are as Mutex::Lock.
  static absl::StatusOr<ScopedLock> Acquire(Client& client, Session& session, std::string_view name,
                                            absl::Time deadline = absl::InfiniteFuture(),
                                            const LockOptions& options = {});
  // Returns nullopt if somebody else holds the lock. See Mutex::TryLock.
  static absl::StatusOr<std::optional<ScopedLock>> TryAcquire(Client& client, Session& session, std::string_view name,
                                                              absl::Time deadline = absl::InfiniteFuture(),
                                                              const LockOptions& options = {});
  // Acquires without blocking; see Mutex::LockAsync. Closing the session ends the wait.
  static void AcquireAsync(Client& client, Session& session, std::string_view name, absl::Time deadline,
                           const LockOptions& options, Callback<ScopedLock> done);

  ScopedLock(ScopedLock&& other) noexcept;
  // Releases the lock that this object held before.
  ScopedLock& operator=(ScopedLock&& other) noexcept;
  // Releases the lock. That blocks for up to two seconds, and then continues in the background. Like every blocking
  // call, it must not run on one of the client's I/O threads.
  ~ScopedLock();

  // Releases the lock early. Errors are as Mutex::Unlock.
  absl::Status Unlock();
  // Releases the lock without blocking; see Mutex::UnlockAsync.
  void UnlockAsync(std::function<void(absl::Status)> done);

  // See Mutex::held.
  bool held() const;
  // See Mutex::fencing_token.
  int64_t fencing_token() const;
  // See Mutex::Guard.
  Txn Guard(Txn txn) const;

 private:
  explicit ScopedLock(std::unique_ptr<Mutex> mutex);

  std::unique_ptr<Mutex> mutex_;
  bool must_unlock_ = true;
};

}  // namespace keel
