#pragma once

#include "server/recipes/own_requests.h"

namespace keel::server::consul {

// Lists the registered instances again whose catalog records a client of etcd's protocol has deleted or overwritten. It
// runs on every member, and acts on the leader.
class Relister {
 public:
  explicit Relister(Store* store);
  void Stop() { job_.Stop(); }

 private:
  absl::Duration Step();

  Store& store_;
  OwnRequests requests_{&store_};
  storage::Revision checked_;  // The revision at which the last pass began, unless that pass has found work.
  std::string next_;           // Where the pass goes on. It is empty between passes.
  Job job_{"relist", [this] { return Step(); }, store_.scheduler()};
};

}  // namespace keel::server::consul
