#include "keel/scoped_lock.h"

#include <utility>

#include "base/status_macros.h"
#include "client/src/fence.h"

namespace keel {
namespace {

absl::Status LockWasMoved() { return absl::FailedPreconditionError("mutex: the lock was moved to another ScopedLock"); }

}  // namespace

absl::StatusOr<ScopedLock> ScopedLock::Acquire(Client& client, Session& session, std::string_view name,
                                               absl::Time deadline, const LockOptions& options) {
  auto mutex = std::make_unique<Mutex>(client, session, name, options);
  KEEL_RETURN_IF_ERROR(mutex->Lock(deadline));
  return ScopedLock(std::move(mutex));
}

absl::StatusOr<std::optional<ScopedLock>> ScopedLock::TryAcquire(Client& client, Session& session,
                                                                 std::string_view name, absl::Time deadline,
                                                                 const LockOptions& options) {
  auto mutex = std::make_unique<Mutex>(client, session, name, options);
  KEEL_ASSIGN_OR_RETURN(const bool locked, mutex->TryLock(deadline));
  if (!locked) return std::nullopt;
  return ScopedLock(std::move(mutex));
}

void ScopedLock::AcquireAsync(Client& client, Session& session, std::string_view name, absl::Time deadline,
                              const LockOptions& options, Callback<ScopedLock> done) {
  // The outer pointer is shared because a std::function must be copyable.
  auto mutex = std::make_shared<std::unique_ptr<Mutex>>(std::make_unique<Mutex>(client, session, name, options));
  (*mutex)->LockAsync(deadline, [mutex, done = std::move(done)](const absl::Status& locked) {
    if (locked.ok()) return done(ScopedLock(std::move(*mutex)));
    mutex->reset();  // After `done`, the application may destroy the client.
    done(locked);
  });
}

ScopedLock::ScopedLock(std::unique_ptr<Mutex> mutex) : mutex_(std::move(mutex)) {}

ScopedLock::ScopedLock(ScopedLock&& other) noexcept
    : mutex_(std::move(other.mutex_)), must_unlock_(std::exchange(other.must_unlock_, false)) {}

ScopedLock& ScopedLock::operator=(ScopedLock&& other) noexcept {
  ScopedLock released(std::move(other));
  std::swap(mutex_, released.mutex_);
  std::swap(must_unlock_, released.must_unlock_);
  return *this;
}

ScopedLock::~ScopedLock() {
  if (must_unlock_) Unlock().IgnoreError();
}

absl::Status ScopedLock::Unlock() {
  must_unlock_ = false;
  return mutex_ == nullptr ? LockWasMoved() : mutex_->Unlock();
}

void ScopedLock::UnlockAsync(std::function<void(absl::Status)> done) {
  must_unlock_ = false;
  if (mutex_ == nullptr) return done(LockWasMoved());
  mutex_->UnlockAsync(std::move(done));
}

bool ScopedLock::held() const { return mutex_ != nullptr && mutex_->held(); }

int64_t ScopedLock::fencing_token() const { return mutex_ == nullptr ? 0 : mutex_->fencing_token(); }

Txn ScopedLock::Guard(Txn txn) const {
  if (mutex_ != nullptr) return mutex_->Guard(std::move(txn));
  return client::Fence::Add(std::move(txn), CreateRevisionOf("-") == -1);  // No key has a negative revision.
}

}  // namespace keel
