#pragma once

#include <vector>

#include "keel/kv.h"
#include "keel/txn.h"

namespace keel::client {

// The fence behind every recipe's Guard(). A failed condition only chooses the Else branch, so each write of that
// branch is sent inside a transaction of its own that repeats the fence. The caller sees none of this in the response.
class Fence {
 public:
  // REQUIRES: `is_owner` has the form CreateRevisionOf(key) == token.
  static Txn Add(Txn txn, const Compare& is_owner);

  // Returns whether `txn`, or a transaction inside it, has a fence.
  static bool IsIn(const Txn& txn);

  // Returns the plain transaction to send for `txn`. All its writes must also pass the fences of `outer`.
  static Txn Expand(const Txn& txn, const std::vector<Compare>& outer = {});

  // Turns the response to Expand(txn) into the response to `txn`. Returns false if it does not fit the request.
  static bool Collapse(const Txn& txn, TxnResponse* response);

 private:
  // If the caller has conditions of its own, Else begins with a read of each fence's key, which shows what has failed.
  static bool ReadsFences(const Txn& txn) { return txn.compares_.size() > txn.fences_.size(); }
};

}  // namespace keel::client
