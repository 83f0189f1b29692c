#pragma once

#include "server/recipes/own_requests.h"

namespace keel::server::consul {

// Merges the doubled instances and nodes that version 0.3 has stored, once all members run a later one. It acts on the
// leader, and rests after a pass that has found none.
class TwinSweeper {
 public:
  explicit TwinSweeper(Store* store);
  void Stop() { job_.Stop(); }

 private:
  absl::Duration Step();

  Store& store_;
  OwnRequests requests_{&store_};
  bool needs_pass_ = true;
  std::string next_;  // Where the pass goes on. It is empty between passes.
  Job job_{"twins", [this] { return Step(); }, store_.scheduler()};
};

}  // namespace keel::server::consul
