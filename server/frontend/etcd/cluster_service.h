#pragma once

#include "server/store/handlers/cluster_handlers.h"
#include "server/transport/rpc/rpc_methods.h"

namespace keel::server {

// etcdserverpb.Cluster, and what Keel adds to it (keel.api.Cluster), over their handlers. `base` outlives it.
class ClusterService {
 public:
  explicit ClusterService(const ApiBase* base) : base_(base), handlers_(base) {}
  void AddTo(RpcMethods* methods) const;

 private:
  const ApiBase* const base_;
  const ClusterHandlers handlers_;
};

}  // namespace keel::server
