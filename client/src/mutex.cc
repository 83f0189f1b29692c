#include "keel/mutex.h"

#include <utility>

#include "client/src/fence.h"
#include "client/src/holder_record.h"
#include "client/src/turn.h"

namespace keel {
namespace {

absl::Status UnlockStatus(const absl::StatusOr<bool>& was_locked) {
  if (!was_locked.ok()) return was_locked.status();
  return *was_locked ? absl::OkStatus() : absl::FailedPreconditionError("mutex: lock has already been released");
}

}  // namespace

using client::Turn;

Mutex::Mutex(Client& client, Session& session, std::string_view name) : Mutex(client, session, name, {}) {}

Mutex::Mutex(Client& client, Session& session, std::string_view name, const LockOptions& options)
    : record_(client::HolderRecord(options)), turn_(std::make_unique<Turn>(client, session.core(), name, "mutex")) {}

Mutex::~Mutex() { turn_->EndAsyncCalls(); }

absl::Status Mutex::Lock(absl::Time deadline) { return turn_->Take(record_, Turn::Wait::kYes, deadline).status(); }

absl::StatusOr<bool> Mutex::TryLock(absl::Time deadline) { return turn_->Take(record_, Turn::Wait::kNo, deadline); }

absl::Status Mutex::Unlock() { return UnlockStatus(turn_->Leave()); }

void Mutex::LockAsync(absl::Time deadline, std::function<void(absl::Status)> done) {
  turn_->TakeAsync(record_, deadline, std::move(done));
}

void Mutex::UnlockAsync(std::function<void(absl::Status)> done) {
  turn_->LeaveAsync(UnlockStatus(false), std::move(done));
}

bool Mutex::held() const { return turn_->has_turn(); }

int64_t Mutex::fencing_token() const { return turn_->token(); }

const std::string& Mutex::key() const { return turn_->key(); }

ResponseHeader Mutex::header() const { return turn_->header(); }

Compare Mutex::IsOwner() const { return turn_->IsOurs(); }

Txn Mutex::Guard(Txn txn) const { return client::Fence::Add(std::move(txn), IsOwner()); }

}  // namespace keel
