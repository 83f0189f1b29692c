#pragma once

// Reads and sets whether a request is serializable, which means that it may read stale state.

#include "proto/etcdserver_kv.pb.h"

namespace keel::client {

bool IsSerializable(const etcdserverpb::RangeRequest& request);
bool IsSerializable(const etcdserverpb::TxnRequest& request);
template <typename Request>
bool IsSerializable(const Request& /*request*/) {
  return false;
}

// Sets `serializable` on each range in the request. An empty transaction always counts as serializable.
void SetSerializable(bool serializable, etcdserverpb::RangeRequest* request);
void SetSerializable(bool serializable, etcdserverpb::TxnRequest* request);
template <typename Request>
void SetSerializable(bool /*serializable*/, Request* /*request*/) {}

}  // namespace keel::client
