#include "raft/posted_turns.h"

#include <mutex>

namespace keel::raft {

void PostedTurns::Request(EventLoop* loop, ProducerThread producer) {
  if (producer == ProducerThread::kMayWait) may_wait_ = loop;
  if (posted_on_.exchange(loop) != loop) loop->Post([self = shared_from_this(), loop] { self->Run(loop); });
}

void PostedTurns::Close() {
  const std::unique_lock lock(mu_);
  take_turn_ = nullptr;
}

void PostedTurns::Run(const EventLoop* loop) {
  posted_on_ = nullptr;
  const std::shared_lock lock(mu_);
  if (take_turn_) take_turn_(may_wait_ == loop ? ProducerThread::kMayWait : ProducerThread::kMustNotWait);
}

}  // namespace keel::raft
