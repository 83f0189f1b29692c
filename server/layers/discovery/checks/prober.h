#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include "server/layers/discovery/checks/probe.h"

namespace keel::server {

// Runs many probes side by side on its owner's thread. No group may run more probes than places remain free, so the
// hanging probes of one service do not hold up another's. Not thread-safe.
class Prober {
 public:
  struct Task {
    std::function<std::optional<Probe::Options>()> start;  // It returns nullopt if the probe is no longer wanted.
    std::function<void(Probe::Outcome)> done;
  };

  Prober();
  // Drops all tasks.
  ~Prober();

  void Add(const std::string& group, Task task);
  // Blocks for about `time`, or until no task is left.
  void Run(absl::Duration time);

 private:
  struct Group {
    std::deque<Task> waiting;
    size_t running = 0;
  };
  struct Running {
    std::unique_ptr<Probe> probe;
    Group* group;
    Task task;
  };

  // Returns true if it has started any.
  bool StartSome();
  void Finish(CURL* handle, CURLcode code);

  std::unique_ptr<CURLM, CURLMcode (*)(CURLM*)> multi_{nullptr, curl_multi_cleanup};
  std::map<std::string, Group> groups_;
  std::map<CURL*, Running> running_;
};

}  // namespace keel::server
