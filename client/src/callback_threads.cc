#include "client/src/callback_threads.h"
#include "base/timed_wait.h"

#include <algorithm>
#include <system_error>
#include <utility>

namespace keel::client {
namespace {

// So long work waits for those before it.
constexpr absl::Duration kNewThreadAfter = absl::Milliseconds(10);

}  // namespace

bool CallbackThreads::Post(std::function<void()> fn) {
  {
    absl::MutexLock lock(&mu_);
    if (stopping_) return false;
    queue_.push_back(std::move(fn));
    if (threads_.empty()) AddThreads(1);
    if (queue_.size() <= idle_ || std::exchange(checking_, true)) return true;
    overdue_ = queue_.size();
  }
  CheckLater();
  return true;
}

void CallbackThreads::Stop() {
  std::vector<std::thread> threads;
  {
    absl::MutexLock lock(&mu_);
    stopping_ = true;
    // The timers have ended, as a rule, and no longer see to it.
    while (!AwaitFor(&mu_, absl::Condition(this, &CallbackThreads::HasNoWork), kNewThreadAfter)) {
      AddThreads(queue_.size());
    }
    threads.swap(threads_);
    threads.push_back(std::move(ended_));
  }
  for (std::thread& thread : threads) {
    if (thread.joinable()) thread.join();
  }
}

void CallbackThreads::CheckLater() {
  timers_.Schedule(kNewThreadAfter, [this](TimerThread::Outcome outcome) {
    if (outcome == TimerThread::Outcome::kFired) Check();
  });
}

void CallbackThreads::Check() {
  {
    absl::MutexLock lock(&mu_);
    AddThreads(overdue_);
    overdue_ = queue_.size();
    checking_ = overdue_ > 0;
    if (!checking_) return;
  }
  CheckLater();
}

void CallbackThreads::AddThreads(size_t wanted) {
  const size_t count = std::min({wanted, std::max<size_t>(threads_.size(), 1), threads_max_ - threads_.size()});
  try {
    for (size_t i = 0; i < count; ++i) threads_.emplace_back([this] { Run(); });
  } catch (const std::system_error&) {
    // There can be no more now. What waits is for those there are, or for the next check.
  }
}

void CallbackThreads::Run() {
  while (const std::function<void()> fn = Next()) fn();
  std::thread before;
  {
    absl::MutexLock lock(&mu_);
    if (stopping_) return;
    const auto self = std::find_if(threads_.begin(), threads_.end(), [](const std::thread& thread) {
      return thread.get_id() == std::this_thread::get_id();
    });
    before = std::exchange(ended_, std::move(*self));
    threads_.erase(self);
  }
  if (before.joinable()) before.join();
}

std::function<void()> CallbackThreads::Next() {
  absl::MutexLock lock(&mu_);
  if (idle_ > 0 && queue_.empty()) return nullptr;
  ++idle_;
  mu_.Await(absl::Condition(this, &CallbackThreads::HasWorkOrStops));
  --idle_;
  if (queue_.empty()) return nullptr;
  std::function<void()> fn = std::move(queue_.front());
  queue_.pop_front();
  if (overdue_ > 0) --overdue_;
  return fn;
}

}  // namespace keel::client
