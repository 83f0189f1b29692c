#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"

namespace keel::server {

// Runs tasks that may block for long and cannot be cancelled, such as name lookups. Nobody waits for them, not even
// Stop(). Each task has its own thread, which may outlive everything else.
//
// Thread-safe.
class DetachedTasks {
 public:
  DetachedTasks() = default;
  ~DetachedTasks() { Stop(); }
  DetachedTasks(const DetachedTasks&) = delete;
  DetachedTasks& operator=(const DetachedTasks&) = delete;

  // Calls `task` and then `report`. `task` must own all that it uses. `report` need not, because it never runs after
  // Stop(). Returns false and calls neither if too many tasks are running, or after Stop().
  bool Run(std::function<void()> task, std::function<void()> report);

  // Drops the `report` callbacks of running tasks, and waits for callbacks that have begun. Idempotent.
  void Stop();

 private:
  struct Reports {
    absl::Mutex mu;
    bool stopped ABSL_GUARDED_BY(mu) = false;
    uint64_t last ABSL_GUARDED_BY(mu) = 0;
    std::map<uint64_t, std::function<void()>> awaited ABSL_GUARDED_BY(mu);
    int being_called ABSL_GUARDED_BY(mu) = 0;
  };

  const std::shared_ptr<Reports> reports_ = std::make_shared<Reports>();  // Shared with the tasks' threads.
};

}  // namespace keel::server
