#pragma once

#include "server/recipes/lock/lock_api.h"
#include "server/store/store_parts.h"
#include "server/transport/rpc/rpc_methods.h"

namespace keel::server {

// v3lockpb.Lock over LockApi. `base` and `queue` outlive it.
class LockService {
 public:
  LockService(const ApiBase* base, OwnershipQueue* queue) : base_(base), api_(base->member, queue) {}
  void AddTo(RpcMethods* methods);

 private:
  const ApiBase* const base_;
  LockApi api_;
};

}  // namespace keel::server
