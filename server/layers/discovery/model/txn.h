#pragma once

// The verbs of Consul's KV store. The texts of their failures are Consul's, because clients match them.

#include "proto/consul.pb.h"
#include "server/layers/discovery/model/context.h"

namespace keel::server::consul {

inline constexpr int kTxnOperationsMax = 128;
inline constexpr size_t kValueBytesMax = 512u << 10;

Needs NeedsOf(const consulpb::Txn& txn);

// Runs the operations in order, each on the result of those before. If the reply has failures, nothing has changed.
absl::StatusOr<consulpb::TxnReply> ExecuteTxn(const consulpb::Txn& txn, const CommandContext& context);

}  // namespace keel::server::consul
