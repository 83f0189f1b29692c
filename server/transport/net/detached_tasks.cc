#include "server/transport/net/detached_tasks.h"

#include <utility>

#include "base/scheduler.h"

namespace keel::server {
namespace {

constexpr size_t kTasksMax = 64;

}  // namespace

bool DetachedTasks::Run(std::function<void()> task, std::function<void()> report) {
  uint64_t id;
  {
    absl::MutexLock lock(&reports_->mu);
    if (reports_->stopped || reports_->awaited.size() >= kTasksMax) return false;
    id = ++reports_->last;
    reports_->awaited.emplace(id, std::move(report));
  }
  Scheduler::Real().Run("lookup", [reports = reports_, id, task = std::move(task)] {
    task();
    std::function<void()> due;
    {
      absl::MutexLock lock(&reports->mu);
      const auto awaited = reports->awaited.find(id);
      if (awaited == reports->awaited.end()) return;  // Stopped.
      due = std::move(awaited->second);
      reports->awaited.erase(awaited);
      ++reports->being_called;
    }
    due();
    due = nullptr;  // What it holds must go before a stop returns.
    absl::MutexLock lock(&reports->mu);
    --reports->being_called;
  });
  return true;
}

void DetachedTasks::Stop() {
  std::map<uint64_t, std::function<void()>> dropped;  // Destroyed without the lock.
  absl::MutexLock lock(&reports_->mu);
  reports_->stopped = true;
  dropped.swap(reports_->awaited);
  auto quiet = [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(reports_->mu) { return reports_->being_called == 0; };
  reports_->mu.Await(absl::Condition(&quiet));
}

}  // namespace keel::server
