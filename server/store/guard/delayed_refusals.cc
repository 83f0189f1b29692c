#include "server/store/guard/delayed_refusals.h"

#include <utility>
#include <vector>

namespace keel::server {

void DelayedRefusals::Add(absl::Time due, size_t request_bytes, absl::Status refusal, Done done) {
  {
    absl::MutexLock lock(&mu_);
    if (!stopping_ && waiting_.size() < options_.calls_max &&
        request_bytes_ + request_bytes <= options_.request_bytes_max) {
      request_bytes_ += request_bytes;
      const auto added = waiting_.emplace(due, Waiting{request_bytes, std::move(refusal), std::move(done)});
      if (added == waiting_.begin()) job_.Wake();
      return;
    }
  }
  done(std::move(refusal));
}

void DelayedRefusals::Stop() {
  {
    absl::MutexLock lock(&mu_);
    stopping_ = true;
  }
  job_.Stop();
  Step();
}

absl::Duration DelayedRefusals::Step() {
  std::vector<Waiting> due;
  absl::ReleasableMutexLock lock(&mu_);
  const auto end = stopping_ ? waiting_.end() : waiting_.upper_bound(clock_.Now());
  for (auto it = waiting_.begin(); it != end; it = waiting_.erase(it)) {
    request_bytes_ -= it->second.request_bytes;
    due.push_back(std::move(it->second));
  }
  const absl::Time next = waiting_.empty() ? absl::InfiniteFuture() : waiting_.begin()->first;
  lock.Release();
  for (Waiting& call : due) call.done(std::move(call.refusal));
  return next - clock_.Now();
}

}  // namespace keel::server
