#pragma once

#include "server/store/handlers/kv_handlers.h"
#include "server/transport/rpc/rpc_methods.h"

namespace keel::server {

// etcdserverpb.KV over its handlers. `base` outlives it.
class KvService {
 public:
  explicit KvService(const ApiBase* base) : base_(base), handlers_(base) {}
  void AddTo(RpcMethods* methods) const;

 private:
  const ApiBase* const base_;
  const KvHandlers handlers_;
};

}  // namespace keel::server
