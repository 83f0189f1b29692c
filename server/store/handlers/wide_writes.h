#pragma once

// Keeps writes that span a layer's private prefix away from it. The proposer splits their ranges, so the log holds
// ordinary transactions, which every version applies alike.

#include "proto/etcdserver_kv.pb.h"
#include "storage/state/hidden_prefixes.h"

namespace keel::server {

// Replaces each delete that spans a hidden prefix by a nested transaction that deletes the visible parts, and splits
// such compares. Returns whether a delete was replaced.
bool SplitWideWrites(const storage::HiddenPrefixes& hidden, etcdserverpb::TxnRequest* txn);

// Turns the response to a split transaction into the response to `asked`.
void JoinSplitDeletes(const etcdserverpb::TxnRequest& asked, etcdserverpb::TxnResponse* response);

}  // namespace keel::server
