#pragma once

#include "server/store/store_parts.h"
#include "server/transport/rpc/rpc_methods.h"

namespace keel::server {

// etcdserverpb.Watch over the watch hub, in bytes: the hub has them ready. `base` and `senders`, which do the sending
// that the hub calls for, outlive it.
class WatchService {
 public:
  WatchService(const ApiBase* base, WorkerPool* senders) : base_(base), senders_(senders) {}
  void AddTo(RpcMethods* methods) const;

 private:
  const ApiBase* const base_;
  WorkerPool* const senders_;
};

}  // namespace keel::server
