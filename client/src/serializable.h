#pragma once

// Which requests a member answers from its own state, however old, and how to make them wait for the cluster's.

#include "proto/etcdserver_kv.pb.h"

namespace keel::client {

bool IsSerializable(const etcdserverpb::RangeRequest& request);
bool IsSerializable(const etcdserverpb::TxnRequest& request);
template <typename Request>
bool IsSerializable(const Request& /*request*/) {
  return false;
}

// A transaction without operations has nowhere to say it, and stays serializable.
void SetSerializable(bool serializable, etcdserverpb::RangeRequest* request);
void SetSerializable(bool serializable, etcdserverpb::TxnRequest* request);
template <typename Request>
void SetSerializable(bool /*serializable*/, Request* /*request*/) {}

}  // namespace keel::client
