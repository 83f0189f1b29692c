#pragma once

// Makes room in a transaction that is at a server's limit on operations. The limit applies to the longest list plus
// what the deepest nested transaction takes, so a list takes fewer places when some of its operations are nested in
// pairs.

#include "keel/kv.h"
#include "proto/etcdserver_kv.pb.h"

namespace keel::client {

// Returns the smallest --max-txn-ops that admits `request`.
int PlacesTaken(const etcdserverpb::TxnRequest& request);

// Frees `places` places in each branch that is long enough. The operations keep their order and effect.
void FoldTxn(int places, etcdserverpb::TxnRequest* request);

// Turns the response to the folded request into the response to `original`. Returns false if it does not fit.
bool UnfoldResponse(int places, const etcdserverpb::TxnRequest& original, TxnResponse* response);

}  // namespace keel::client
