#include "server/recipes/blocking_store.h"

#include "base/status_macros.h"
#include "base/timed_wait.h"

namespace keel::server {
namespace {

// The callers keep several copies of what they read, outside the member's budget for replies.
constexpr size_t kBlockingReadBytesMax = 16U << 20U;

void SetKeysOf(const auto& given, auto* made) {
  made->set_key(given.key);
  if (given.is_prefix) made->set_range_end(PrefixEnd(given.key));
}

void AddRecordOps(const std::vector<records::Op>& ops, pb::TxnRequest* request) {
  for (const records::Op& op : ops) {
    pb::RequestOp& made = *request->add_success();
    switch (op.kind) {
      case records::Op::Kind::kGet:
        SetKeysOf(op, made.mutable_request_range());
        made.mutable_request_range()->set_revision(op.revision);
        break;
      case records::Op::Kind::kPut:
        made.mutable_request_put()->set_key(op.key);
        made.mutable_request_put()->set_value(op.value);
        made.mutable_request_put()->set_lease(op.lease);
        break;
      case records::Op::Kind::kDelete:
        SetKeysOf(op, made.mutable_request_delete_range());
        break;
      case records::Op::Kind::kGroup:
        AddRecordOps(op.group, made.mutable_request_txn());
    }
  }
}

}  // namespace

absl::Status BlockingStore::Await(const std::function<void(Done)>& start) {
  absl::Status result;
  Notification ended;
  start([&](const absl::Status& status) {
    result = status;
    ended.Notify();
  });
  ended.Wait();
  return result;
}

absl::StatusOr<FamilyReply> BlockingStore::Execute(FamilyRequest request) {
  caller_.request_bytes = request.command.ByteSizeLong();
  absl::StatusOr<FamilyReply> result;
  KEEL_RETURN_IF_ERROR(Await([&](Done done) {
    store_.Execute(caller_, std::move(request),
                   [&result, done = std::move(done)](absl::StatusOr<FamilyReply> reply) mutable {
                     result = std::move(reply);
                     done(result.status());
                   });
  }));
  return result;
}

absl::StatusOr<pb::TxnResponse> BlockingStore::Transact(const pb::TxnRequest& request) {
  TxnReply reply;
  KEEL_RETURN_IF_ERROR(Execute(request, &reply));
  const size_t bytes = reply.response.ByteSizeLong();
  if (bytes > kBlockingReadBytesMax && !caller_.is_internal)
    return absl::ResourceExhaustedError("the data exceeds 16 MiB; use keelctl for it");
  if (bytes > largest_bytes_) {
    largest_bytes_ = bytes;
    largest_share_ = reply.share;
  }
  return std::move(reply.response);
}

absl::StatusOr<records::TxnResult> BlockingStore::Commit(const records::Txn& txn) {
  pb::TxnRequest request;
  for (const records::Condition& condition : txn.conditions) {
    pb::Compare& made = *request.add_compare();
    SetKeysOf(condition, &made);
    made.set_result(static_cast<pb::Compare::CompareResult>(condition.relation));
    made.set_target(pb::Compare::MOD);
    made.set_mod_revision(condition.revision);
  }
  AddRecordOps(txn.ops, &request);
  KEEL_ASSIGN_OR_RETURN(const pb::TxnResponse response, Transact(request));
  records::TxnResult result{.revision = response.header().revision(), .succeeded = response.succeeded()};
  for (const pb::ResponseOp& op : response.responses()) result.reads.push_back(PairsOfRange(op.response_range()));
  return result;
}

std::vector<records::Pair> PairsOfRange(const pb::RangeResponse& range) {
  std::vector<records::Pair> pairs;
  pairs.reserve(range.kvs().size());
  for (const auto& kv : range.kvs())
    pairs.push_back({kv.key(), kv.value(), kv.create_revision(), kv.mod_revision(), kv.lease()});
  return pairs;
}

}  // namespace keel::server
