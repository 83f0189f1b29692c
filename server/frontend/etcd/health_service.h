#pragma once

#include "server/store/store_parts.h"
#include "server/transport/rpc/rpc_methods.h"

namespace keel::server {

// grpc.health.v1.Health: of the server as a whole, which serves as long as it answers at all. Whether the member is
// well is another question (/readyz). `base` outlives it.
class HealthService {
 public:
  explicit HealthService(const ApiBase* base) : base_(base) {}
  void AddTo(RpcMethods* methods) const;

 private:
  const ApiBase* const base_;
};

}  // namespace keel::server
