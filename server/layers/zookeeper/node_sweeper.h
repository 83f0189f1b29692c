#pragma once

#include <string>
#include "base/job.h"
#include "server/recipes/own_requests.h"

namespace keel::server {

// Deletes ZooKeeper's empty containers and expired TTL nodes. It runs on every member, and acts on the leader. Apply
// checks each node again, and the next pass makes up for a lost request.
class NodeSweeper {
 public:
  NodeSweeper(Store* store, absl::Duration interval);
  void Stop() { job_.Stop(); }

 private:
  absl::Duration Step();

  Store& store_;
  const absl::Duration interval_;
  OwnRequests requests_{&store_};
  std::string next_path_;  // Where the pass goes on. Empty between passes.
  Job job_{"node-sweep", [this] { return Step(); }, store_.scheduler()};
};

}  // namespace keel::server
