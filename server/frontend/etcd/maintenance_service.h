#pragma once

#include "server/store/handlers/maintenance_handlers.h"
#include "server/transport/rpc/rpc_methods.h"

namespace keel::server {

// etcdserverpb.Maintenance over its handlers. `base` outlives it.
class MaintenanceService {
 public:
  explicit MaintenanceService(const ApiBase* base) : base_(base), handlers_(base) {}
  void AddTo(RpcMethods* methods) const;

 private:
  const ApiBase* const base_;
  const MaintenanceHandlers handlers_;
};

}  // namespace keel::server
