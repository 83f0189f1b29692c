#include "server/store/guard/delayed_refusals.h"

#include <utility>
#include <vector>

#include "base/timed_wait.h"

namespace keel::server {

void DelayedRefusals::Add(absl::Time due, size_t request_bytes, absl::Status refusal, Done done) {
  {
    absl::MutexLock lock(&mu_);
    if (!stopping_ && waiting_.size() < options_.calls_max &&
        request_bytes_ + request_bytes <= options_.request_bytes_max) {
      request_bytes_ += request_bytes;
      const auto added = waiting_.emplace(due, Waiting{request_bytes, std::move(refusal), std::move(done)});
      look_again_ = look_again_ || added == waiting_.begin();
      if (!thread_.joinable()) thread_ = std::thread([this] { Run(); });
      return;
    }
  }
  done(std::move(refusal));
}

void DelayedRefusals::Stop() {
  {
    absl::MutexLock lock(&mu_);
    stopping_ = look_again_ = true;
  }
  if (thread_.joinable()) thread_.join();
}

void DelayedRefusals::Run() {
  for (bool stopping = false; !stopping;) {
    std::vector<Waiting> due;
    {
      absl::MutexLock lock(&mu_);
      AwaitFor(&mu_, absl::Condition(&look_again_),
               waiting_.empty() ? absl::InfiniteDuration() : waiting_.begin()->first - clock_.Now());
      look_again_ = false;
      stopping = stopping_;
      const auto end = stopping ? waiting_.end() : waiting_.upper_bound(clock_.Now());
      for (auto it = waiting_.begin(); it != end; it = waiting_.erase(it)) {
        request_bytes_ -= it->second.request_bytes;
        due.push_back(std::move(it->second));
      }
    }
    for (Waiting& call : due) call.done(std::move(call.refusal));
  }
}

}  // namespace keel::server
