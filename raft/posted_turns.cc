#include "raft/posted_turns.h"

namespace keel::raft {

void PostedTurns::Request(EventLoop* loop, ProducerThread producer) {
  LoopState* const state = StateOf(loop);
  if (producer == ProducerThread::kMayWait) state->producer = producer;
  if (!std::exchange(state->has_posted, true)) loop->Post([self = shared_from_this(), state] { self->Run(state); });
}

void PostedTurns::Close() {
  const std::unique_lock lock(mu_);
  take_turn_ = nullptr;
}

PostedTurns::LoopState* PostedTurns::StateOf(const EventLoop* loop) {
  const std::lock_guard lock(loops_mu_);
  return &loops_[loop];
}

void PostedTurns::Run(LoopState* state) {
  state->has_posted = false;
  const std::shared_lock lock(mu_);
  if (take_turn_) take_turn_(state->producer);
}

}  // namespace keel::raft
