#pragma once

#include "server/store/handlers/lease_handlers.h"
#include "server/transport/rpc/rpc_methods.h"

namespace keel::server {

// etcdserverpb.Lease over its handlers. `base` outlives it.
class LeaseService {
 public:
  explicit LeaseService(const ApiBase* base) : base_(base), handlers_(base) {}
  void AddTo(RpcMethods* methods);

 private:
  const ApiBase* const base_;
  LeaseHandlers handlers_;
};

}  // namespace keel::server
