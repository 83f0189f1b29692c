#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "base/run_queue.h"
#include "server/transport/rpc/rpc_methods.h"
#include "storage/state/state_store.h"

namespace keel::server {

// Tells peers the hashes of this member's state. Thread-safe.
class IntegrityService {
 public:
  // Refuses a caller by its encoded ancestry.
  using SideCheck = std::function<absl::Status(const std::string& ancestry)>;

  // The store outlives it.
  IntegrityService(uint64_t cluster_id, const storage::StateStore* store, SideCheck check_side)
      : cluster_id_(cluster_id), store_(*store), check_side_(std::move(check_side)), worker_("peer-hashes") {}

  // Outlives them.
  void AddTo(RpcMethods* methods);

 private:
  const uint64_t cluster_id_;
  const storage::StateStore& store_;
  const SideCheck check_side_;
  RunQueue worker_;  // Reads the whole history, one call after the other.
};

}  // namespace keel::server
