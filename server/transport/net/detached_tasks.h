#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"

namespace keel::server {

// Tasks that may block for long and that nobody waits for, not even a stop: a name lookup takes the time it takes, and
// cannot be called off. Each task has a thread to itself, so that none holds up another; the thread may outlive
// everything else.
//
// Thread-safe.
class DetachedTasks {
 public:
  DetachedTasks() = default;
  ~DetachedTasks() { Stop(); }
  DetachedTasks(const DetachedTasks&) = delete;
  DetachedTasks& operator=(const DetachedTasks&) = delete;

  // Calls `task`, which must own what it touches, and then `report`, which need not: it is gone when Stop() returns.
  // False: neither is called, because too many tasks are under way, or they have been stopped.
  bool Run(std::function<void()> task, std::function<void()> report);

  // Drops the reports of tasks that are under way; blocks for those that are being called. Idempotent.
  void Stop();

 private:
  struct Reports {
    absl::Mutex mu;
    bool stopped ABSL_GUARDED_BY(mu) = false;
    uint64_t last ABSL_GUARDED_BY(mu) = 0;
    std::map<uint64_t, std::function<void()>> awaited ABSL_GUARDED_BY(mu);
    int being_called ABSL_GUARDED_BY(mu) = 0;
  };

  const std::shared_ptr<Reports> reports_ = std::make_shared<Reports>();  // The threads hold it, too.
};

}  // namespace keel::server
