#pragma once

#include "server/recipes/lock/election_api.h"
#include "server/store/store_parts.h"
#include "server/transport/rpc/rpc_methods.h"

namespace keel::server {

// v3electionpb.Election over ElectionApi. `base` and `queue` outlive it.
class ElectionService {
 public:
  ElectionService(const ApiBase* base, OwnershipQueue* queue) : base_(base), api_(base->member, queue) {}
  void AddTo(RpcMethods* methods);

 private:
  void AddCampaign(RpcMethods* methods);
  void AddProclaim(RpcMethods* methods);

  const ApiBase* const base_;
  ElectionApi api_;
};

}  // namespace keel::server
