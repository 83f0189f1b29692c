#include "base/scheduler.h"

#include <pthread.h>
#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <deque>
#include <memory>
#include <system_error>
#include <thread>
#include "base/steady_wait.h"
#include "base/thread_name.h"

namespace keel {
namespace {

constexpr auto kIdleThreadLifetime = std::chrono::seconds(2);

class RealScheduler final : public Scheduler {
 public:
  RealScheduler() : Scheduler(&Clock::Real()) {}

  void Repeat(const char* name, absl::AnyInvocable<bool()> step) override {
    std::unique_lock<std::mutex> lock(pool_mu_);
    ready_.emplace_back(name, std::move(step));
    if (idle_.empty()) return AddThread();
    // Wakes the most recently used thread, so that the other threads stay idle long enough to exit.
    const std::shared_ptr<Sleeper> sleeper = std::move(idle_.back());
    idle_.pop_back();
    sleeper->is_called = true;
    lock.unlock();
    sleeper->called.notify_one();
  }

 private:
  struct Sleeper {
    std::condition_variable called;
    bool is_called = false;
  };

  void AddThread() {
    try {
      std::thread([this] { Work(); }).detach();
      ++threads_;
    } catch (const std::system_error&) {
      // No more threads can be created, so the task waits for an existing thread.
      if (threads_ == 0) std::terminate();
    }
  }

  void Work() {
    const auto self = std::make_shared<Sleeper>();
    const char* own_name = nullptr;
    std::unique_lock<std::mutex> lock(pool_mu_);
    while (!ready_.empty() || Sleep(self, &lock)) {
      if (ready_.empty()) continue;  // Another thread took the task.
      auto [name, step] = std::move(ready_.front());
      ready_.pop_front();
      lock.unlock();
      if (std::exchange(own_name, name) != name) NameThread(name);
      while (step()) continue;
      step = nullptr;
      lock.lock();
    }
    --threads_;
  }

  // Waits for a task. Returns false if the calling thread should exit, which the last thread never does.
  bool Sleep(const std::shared_ptr<Sleeper>& self, std::unique_lock<std::mutex>* lock) {
    self->is_called = false;
    idle_.push_back(self);
    if (SteadyWaitFor(self->called, *lock, kIdleThreadLifetime, [&] { return self->is_called; })) return true;
    std::erase(idle_, self);
    return threads_ == 1;
  }

  void OnTimerAdded(absl::Time due) override {
    if (!std::exchange(has_timer_thread_, true)) std::thread([this] { KeepTime(); }).detach();
    if (due < wakes_at_) sooner_.notify_one();
  }

  void KeepTime() {
    NameThread("timers");
    std::unique_lock<std::mutex> lock(timers_mu_);
    while (true) {
      wakes_at_ = FireTimers(&lock);
      SteadyWaitFor(sooner_, lock, ToWaitTime(wakes_at_ - clock_.Now()));
      wakes_at_ = absl::InfinitePast();
    }
  }

  std::mutex pool_mu_;  // Guards the next three.
  std::deque<std::pair<const char*, absl::AnyInvocable<bool()>>> ready_;
  std::vector<std::shared_ptr<Sleeper>> idle_;
  int threads_ = 0;

  // These are guarded by timers_mu_.
  std::condition_variable sooner_;
  absl::Time wakes_at_ = absl::InfinitePast();
  bool has_timer_thread_ = false;
};

std::atomic<Scheduler*> real_scheduler = nullptr;

}  // namespace

Scheduler& Scheduler::Real() {
  Scheduler* current = real_scheduler.load(std::memory_order_acquire);
  if (current != nullptr) return *current;
  // Makes a forked child create its own scheduler, because threads do not survive fork().
  [[maybe_unused]] static const int kAtFork = pthread_atfork(nullptr, nullptr, [] { real_scheduler.store(nullptr); });
  auto made = std::make_unique<RealScheduler>();
  // The scheduler is never destroyed, because a task may block for as long as the process lives.
  return real_scheduler.compare_exchange_strong(current, made.get()) ? *made.release() : *current;
}

void Scheduler::Run(const char* name, Closure task) {
  Repeat(name, [task = std::move(task)]() mutable {
    task();
    return false;
  });
}

Scheduler::Timer Scheduler::After(absl::Duration delay, Closure task) {
  const std::lock_guard<std::mutex> lock(timers_mu_);
  const Timer timer(clock_.Now() + delay, ++last_timer_);
  timers_.emplace(timer, std::move(task));
  OnTimerAdded(timer.first);
  return timer;
}

void Scheduler::Cancel(Timer timer) {
  if (timer == Timer()) return;
  std::unique_lock<std::mutex> lock(timers_mu_);
  const auto dropped = timers_.extract(timer);
  lock.unlock();  // Unlocks first, because the task's destructor may use the scheduler.
}

absl::Time Scheduler::FireTimers(std::unique_lock<std::mutex>* lock) {
  while (!timers_.empty()) {
    if (const absl::Time due = timers_.begin()->first.first; due > clock_.Now()) return due;
    Closure task = std::move(timers_.extract(timers_.begin()).mapped());
    lock->unlock();
    std::exchange(task, nullptr)();
    lock->lock();
  }
  return absl::InfiniteFuture();
}

void SimulatedScheduler::Repeat(const char* /*name*/, absl::AnyInvocable<bool()> step) {
  const std::lock_guard<std::mutex> lock(timers_mu_);
  ready_.push_back(std::move(step));
  if (on_ready_) on_ready_();
}

bool SimulatedScheduler::RunReady() {
  std::unique_lock<std::mutex> lock(timers_mu_);
  FireTimers(&lock);
  std::vector<absl::AnyInvocable<bool()>> steps = std::exchange(ready_, {});
  lock.unlock();
  for (auto& step : steps) {
    if (step()) Repeat("", std::move(step));
  }
  return !steps.empty();
}

std::chrono::nanoseconds ToWaitTime(absl::Duration timeout) {
  return absl::ToChronoNanoseconds(std::clamp(timeout, absl::ZeroDuration(), absl::Hours(24 * 365 * 100)));
}

}  // namespace keel
