#include "tools/keelctl/config/records_commit.h"

#include "base/status_macros.h"

namespace keel::ctl {
namespace {

Txn TxnOfOps(const std::vector<records::Op>& ops) {
  Txn txn;
  for (const records::Op& op : ops) {
    switch (op.kind) {
      case records::Op::Kind::kGet:
        txn.Then(Get(op.key, {.prefix = op.is_prefix, .revision = op.revision}));
        break;
      case records::Op::Kind::kPut:
        txn.Then(Put(op.key, op.value, {.lease = op.lease}));
        break;
      case records::Op::Kind::kDelete:
        txn.Then(Delete(op.key, {.prefix = op.is_prefix}));
        break;
      case records::Op::Kind::kGroup:
        txn.Then(TxnOfOps(op.group));
    }
  }
  return txn;
}

}  // namespace

std::vector<records::Pair> ToPairs(const std::vector<KeyValue>& kvs) {
  std::vector<records::Pair> pairs;
  pairs.reserve(kvs.size());
  for (const KeyValue& kv : kvs) pairs.push_back({kv.key, kv.value, kv.create_revision, kv.mod_revision, kv.lease});
  return pairs;
}

absl::StatusOr<records::TxnResult> CommitRecords(Kv& kv, const records::Txn& txn, const CallOptions& call) {
  Txn request = TxnOfOps(txn.ops);
  for (const records::Condition& condition : txn.conditions) {
    request.If(Compare{.target = Compare::Target::kModRevision,
                       .relation = static_cast<Compare::Relation>(condition.relation),
                       .key = condition.key,
                       .range_end = condition.is_prefix ? PrefixEnd(condition.key) : "",
                       .number = condition.revision});
  }
  KEEL_ASSIGN_OR_RETURN(const TxnResponse response, kv.Commit(request, call));
  records::TxnResult result{.revision = response.header.revision, .succeeded = response.succeeded};
  if (!result.succeeded) return result;
  if (response.responses.size() != txn.ops.size())
    return absl::InternalError("the server has not answered every operation");
  result.reads.resize(txn.ops.size());
  for (size_t i = 0; i < txn.ops.size(); ++i) {
    if (txn.ops[i].kind == records::Op::Kind::kGet) result.reads[i] = ToPairs(response.responses[i].range().kvs);
  }
  return result;
}

}  // namespace keel::ctl
