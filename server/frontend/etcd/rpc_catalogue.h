#pragma once

// Every RPC of the v3 protocol (docs/protocol.md, "Services"), for metrics that exist before the first call.

#include <span>

#include "server/store/metrics.h"

namespace keel::server {

struct CataloguedRpc {
  const char* service;
  const char* method;
  RpcKind kind;
};

std::span<const CataloguedRpc> RpcCatalogue();

}  // namespace keel::server
