#pragma once

#include <cstdint>

#include "server/store/worker_pool.h"
#include "server/transport/rpc/rpc_methods.h"
#include "storage/state/state_store.h"

namespace keel::server {

// Tells peers the hashes of this member's state. Thread-safe.
class IntegrityService {
 public:
  // The store outlives it.
  IntegrityService(uint64_t cluster_id, const storage::StateStore* store)
      : cluster_id_(cluster_id), store_(*store), worker_(1) {}

  // Outlives them.
  void AddTo(RpcMethods* methods);

 private:
  const uint64_t cluster_id_;
  const storage::StateStore& store_;
  WorkerPool worker_;  // Reads the whole history, one call after the other.
};

}  // namespace keel::server
