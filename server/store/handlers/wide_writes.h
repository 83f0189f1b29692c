#pragma once

// Keeps writes that span a layer's private prefix away from it. The proposer splits their ranges, so the log holds
// ordinary transactions, which every version applies alike.

#include "proto/etcdserver_kv.pb.h"
#include "server/store/member.h"

namespace keel::server {

struct WideSplit {
  bool has_deletes = false;
  // The transaction has become the only operation of another. That one fails, without an effect, if a part of a
  // compared range is no longer empty, or has become so. The request must then be split again.
  bool is_guarded = false;
};

// Replaces each delete that spans a private prefix by a nested transaction that deletes the visible parts, and splits
// the compares from which the member hides one.
WideSplit SplitWideWrites(const Member& member, etcdserverpb::TxnRequest* txn);

// Replaces the response to a guard that has held by the response within it.
void RemoveGuard(etcdserverpb::TxnResponse* response);

// Turns the response to a split transaction into the response to `asked`.
void JoinSplitDeletes(const etcdserverpb::TxnRequest& asked, etcdserverpb::TxnResponse* response);

}  // namespace keel::server
