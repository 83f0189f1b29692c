#pragma once

#include <deque>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <string>
#include "server/layers/discovery/checks/probe.h"

namespace keel::server {

// Runs many probes side by side on its owner's thread. Groups take turns, and none may run more probes than places
// remain free, so the hanging probes of one service do not hold up another's. Not thread-safe.
class Prober {
 public:
  // What the last probe of a check got. Each kind has places that those before it cannot take.
  enum class History { kSilence, kNone, kAnswer };
  struct Task {
    std::function<std::optional<Probe::Options>()> start;  // It returns nullopt if the probe is no longer wanted.
    std::function<void(Probe::Outcome)> done;
  };

  Prober();
  // Drops all tasks.
  ~Prober();

  void Add(const std::string& group, History history, Task task);
  // Blocks for about `time`, or until no task is left.
  void Run(absl::Duration time);

 private:
  struct Group {
    std::deque<Task> waiting;
    size_t running = 0;
    size_t places = 0;
  };
  struct Running {
    std::unique_ptr<Probe> probe;
    Group* group;
    Task task;
  };

  // Returns true if it has started any.
  bool StartSome();
  void StartNext(Group* group);
  void Finish(CURL* handle, CURLcode code);

  CurlMulti multi_ = NewCurlMulti();
  std::map<std::pair<std::string, History>, Group> groups_;
  std::list<Group*> turns_;  // The groups with waiting tasks. The first has waited longest.
  std::map<CURL*, Running> running_;
};

}  // namespace keel::server
