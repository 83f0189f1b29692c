#include "server/cluster/peer/peer_calls.h"

#include <vector>

namespace keel::server {

void PeerCalls::Ask(RpcChannel* channel, const std::string& method, std::string request, absl::Time deadline,
                    Done done) {
  uint64_t id = 0;
  {
    absl::MutexLock lock(&mu_);
    if (!stopped_) calls_.emplace(id = ++last_, nullptr);
  }
  if (id == 0) return done(absl::UnavailableError("stopping"));
  std::shared_ptr<ClientCall> call =
      channel->Ask(method, std::move(request), deadline,
                   [this, id, done = std::move(done)](absl::StatusOr<std::string> answer) mutable {
                     done(std::move(answer));
                     done = nullptr;  // The callback's captures must be destroyed before Stop() returns.
                     std::shared_ptr<ClientCall> ended;
                     absl::MutexLock lock(&mu_);
                     const auto found = calls_.find(id);
                     ended = std::move(found->second);
                     calls_.erase(found);
                   });
  absl::MutexLock lock(&mu_);
  const auto found = calls_.find(id);
  if (found == calls_.end()) return;  // The call has been answered already.
  if (stopped_) call->Cancel();
  found->second = std::move(call);
}

void PeerCalls::Stop() {
  absl::MutexLock lock(&mu_);
  stopped_ = true;
  for (const auto& [id, call] : calls_) {
    if (call != nullptr) call->Cancel();
  }
  auto quiet = [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) { return calls_.empty(); };
  mu_.Await(absl::Condition(&quiet));
}

}  // namespace keel::server
