#pragma once

#include <cstdint>
#include <vector>

#include "keel/kv.h"
#include "keel/txn.h"
#include "proto/etcdserver_kv.pb.h"

namespace keel::client {

// The fence behind every recipe's Guard(). A failed condition only chooses the Else branch, so a guarded transaction is
// sent in one of these forms. The caller sees neither in the response.
//
//   wrapped   If(fences).Then(the caller's transaction).Else(the reads of its Else)
//   flat      If(conditions, fences).Then(...).Else(a read of each fence's key, ...)
//
// The flat form needs an Else without writes. It keeps a transaction of reads out of the servers' log. One object
// serves one call, and is thread-compatible.
class Fence {
 public:
  // REQUIRES: `is_owner` has the form CreateRevisionOf(key) == token.
  static Txn Add(Txn txn, const Compare& is_owner);

  // Returns whether `txn`, or a transaction inside it, has a fence.
  static bool IsIn(const Txn& txn);

  // Rewrites `request`, which ToProto() has made of `txn`, into the request to send.
  void Expand(const Txn& txn, etcdserverpb::TxnRequest* request);

  // Turns the response to that request into the response to `txn`. Returns false if it does not fit.
  bool Collapse(TxnResponse* response) const;

 private:
  // What Collapse() must know of an operation. It has no keys or values.
  struct Outline {
    enum class Kind { kGet, kPut, kDelete, kUnguarded, kFlat, kWrapped };

    Kind kind = Kind::kUnguarded;
    std::vector<int64_t> tokens;  // The fences whose keys Else reads first.
    std::vector<Outline> then_ops;
    std::vector<Outline> else_ops;
  };
  enum class Level { kTop, kNested };
  enum class Writes { kSent, kLeftOut };

  static Outline ExpandTxn(const Txn& txn, Level level, etcdserverpb::TxnRequest* request);
  static Outline ExpandOp(const Op& op, etcdserverpb::RequestOp* request);
  static bool CollapseTxn(const Outline& txn, Writes writes, TxnResponse* response);
  static bool CollapseBranch(const std::vector<Outline>& ops, Writes writes, std::vector<OpResponse>* answers);

  Outline outline_;
  int folded_places_ = 0;
  etcdserverpb::TxnRequest unfolded_;  // It is empty unless the request was folded.
};

}  // namespace keel::client
