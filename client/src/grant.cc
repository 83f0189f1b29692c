#include "client/src/grant.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/timed_wait.h"

namespace keel::client {

absl::StatusOr<bool> Grant::Acquire(int mode, Deadline deadline,
                                    const std::function<absl::StatusOr<std::optional<Held>>()>& acquire) {
  {
    absl::MutexLock lock(&mu_);
    if (!AwaitFor(&mu_, absl::Condition(this, &Grant::IsFree), deadline.left())) {
      return absl::DeadlineExceededError(absl::StrCat(patience_.recipe(), ": another thread is taking it"));
    }
    if (patience_.session_lost()) return patience_.Expired();
    if (tenure_.is_lost()) LetGo();
    if (ours_) {
      if (last_.mode == mode) return true;
      return absl::FailedPreconditionError(absl::StrCat(patience_.recipe(), ": held in the other mode; unlock first"));
    }
    acquiring_ = true;
    patience_.Begin();
  }
  const absl::Status left = patience_.GiveUpWhatIsLeft(deadline);
  absl::StatusOr<std::optional<Held>> got = left.ok() ? acquire() : left;
  if (got.ok() && got->has_value() && patience_.session_lost()) got = patience_.Expired();

  absl::MutexLock lock(&mu_);
  acquiring_ = false;
  if (!got.ok()) return got.status();
  if (!got->has_value()) return false;
  last_ = **std::move(got);
  is_there_ = true;
  tenure_.Begin({.key = last_.key, .token = last_.token, .rivals = last_.rivals});
  // Release() came too late to stop us; it goes on to delete the key.
  if (patience_.called_off()) return patience_.CalledOff();
  ours_ = true;
  return true;
}

void Grant::Abandon(Txn leave) {
  patience_.Abandon(std::move(leave));
  patience_.GiveUpWhatIsLeft().IgnoreError();
}

absl::StatusOr<bool> Grant::Release() {
  {
    absl::MutexLock lock(&mu_);
    if (!acquiring_ && !is_there_ && !patience_.has_left()) return false;
    ++releasing_;
    if (acquiring_) {
      patience_.CallOff();
      mu_.Await(absl::Condition(this, &Grant::IsIdle));
    }
    LetGo();
  }
  const absl::Status left = patience_.GiveUpWhatIsLeft();
  absl::MutexLock lock(&mu_);
  --releasing_;
  if (!left.ok()) return left;
  return true;
}

void Grant::LetGo() {
  ours_ = false;
  tenure_.End();
  if (std::exchange(is_there_, false)) patience_.Abandon(tenure_.Release(last_.key, last_.token));
}

bool Grant::held() const {
  {
    absl::MutexLock lock(&mu_);
    if (!ours_ || tenure_.is_lost()) return false;
  }
  return !patience_.session_lost();
}

std::optional<int> Grant::mode() const {
  if (!held()) return std::nullopt;
  absl::MutexLock lock(&mu_);
  return last_.mode;
}

int64_t Grant::token() const {
  absl::MutexLock lock(&mu_);
  return last_.token;
}

std::string Grant::key() const {
  absl::MutexLock lock(&mu_);
  return last_.key;
}

ResponseHeader Grant::header() const {
  absl::MutexLock lock(&mu_);
  return last_.header;
}

Compare Grant::IsOurs() const {
  absl::MutexLock lock(&mu_);
  return tenure_.IsOwner(last_.key.empty() ? "-" : last_.key, last_.token);
}

std::string UniqueName() { return absl::StrCat(absl::GetCurrentTimeNanos()); }

}  // namespace keel::client
