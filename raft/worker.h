#pragma once

#include <atomic>
#include <cstddef>
#include <functional>
#include <span>
#include <thread>
#include <utility>
#include <vector>

#include "base/thread_name.h"
#include "raft/work_queue.h"

namespace keel::raft {

// A thread that runs one kind of the driver's jobs, in order. The core bounds how many jobs are outstanding.
template <typename Job>
class Worker {
 public:
  // Processes jobs from the start of the span, and returns how many it finished.
  using Step = std::function<size_t(std::span<Job>)>;

  Worker(const char* name, Step step) : step_(std::move(step)) {
    thread_ = std::thread([this, name] {
      NameThread(name);
      std::vector<Job> jobs;
      while (queue_.PopAll(&jobs)) Run(&jobs);
    });
  }
  ~Worker() { Stop(); }

  void Push(Job job, DoneBy who = DoneBy::kItsThread) { queue_.Push(std::move(job), who); }

  // Runs the queued jobs on the calling thread. Does nothing if the worker's own thread is busy.
  void Help() {
    std::vector<Job> jobs;
    if (!queue_.TryPopAll(&jobs)) return;
    Run(&jobs);
    queue_.Done();
  }

  // Finishes the current step and drops the remaining jobs. Idempotent.
  void Stop() {
    stopping_ = true;
    queue_.Close();
    if (thread_.joinable()) thread_.join();
  }

 private:
  void Run(std::vector<Job>* jobs) {
    for (std::span<Job> rest = *jobs; !rest.empty() && !stopping_;) rest = rest.subspan(step_(rest));
    jobs->clear();
  }

  const Step step_;
  std::atomic<bool> stopping_ = false;
  WorkQueue<Job> queue_;
  std::thread thread_;
};

}  // namespace keel::raft
