#include "client/src/timer_thread.h"

#include <algorithm>

#include "base/steady_wait.h"

namespace keel::client {
namespace {

// Waits stand still while the machine is suspended, so they are cut into pieces.
constexpr absl::Duration kNap = absl::Seconds(1);

}  // namespace

TimerThread::TimerThread(const Clock& clock) : clock_(clock), thread_([this] { Run(); }) {}

TimerThread::~TimerThread() { Stop(); }

TimerThread::Id TimerThread::Schedule(absl::Duration delay, Function fn) {
  const absl::Time now = clock_.Now();
  const absl::Time at = now + std::clamp(delay, absl::ZeroDuration(), absl::Hours(24 * 365));
  {
    std::lock_guard<std::mutex> lock(mu_);
    if (!stopping_) {
      const Id id(at, ++next_id_);
      const bool is_first = pending_.empty() || id < pending_.begin()->first;
      pending_.emplace(id, std::move(fn));
      // After a suspension of the machine, the thread can still be asleep although its time has passed.
      if (is_first && (at < wakes_at_ || wakes_at_ < now)) wake_.notify_one();
      return id;
    }
  }
  fn(Outcome::kStopped);
  return Id{};
}

bool TimerThread::Cancel(const Id& id) {
  Function dropped;  // Destroyed after the lock is released: it may own what reaches back to us.
  std::lock_guard<std::mutex> lock(mu_);
  auto it = pending_.find(id);
  if (it == pending_.end()) return false;
  dropped = std::move(it->second);
  pending_.erase(it);
  return true;
}

void TimerThread::Stop() {
  {
    std::lock_guard<std::mutex> lock(mu_);
    stopping_ = true;
    wake_.notify_one();
  }
  if (thread_.joinable()) thread_.join();
}

void TimerThread::Run() {
  std::unique_lock<std::mutex> lock(mu_);
  while (true) {
    if (pending_.empty()) {
      if (stopping_) return;
      wakes_at_ = absl::InfiniteFuture();
      wake_.wait(lock);
      continue;
    }
    auto first = pending_.begin();
    const absl::Duration left = first->first.first - clock_.Now();
    if (!stopping_ && left > absl::ZeroDuration()) {
      wakes_at_ = first->first.first;
      SteadyWaitFor(wake_, lock, absl::ToChronoNanoseconds(std::min(left, kNap)));
      continue;
    }
    Function fn = std::move(first->second);
    pending_.erase(first);
    const Outcome outcome = stopping_ ? Outcome::kStopped : Outcome::kFired;
    lock.unlock();
    fn(outcome);
    fn = nullptr;
    lock.lock();
  }
}

}  // namespace keel::client
