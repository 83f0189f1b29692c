#include "server/store/handlers/wide_writes.h"

#include "server/store/apply/txn_evaluator.h"

namespace keel::server {
namespace {

bool IsWide(const storage::HiddenPrefixes& hidden, const auto& request) {
  return hidden.HidesPartOf(storage::IntervalOf(request.key(), request.range_end()));
}

template <typename Request>
std::vector<Request> VisibleParts(const storage::HiddenPrefixes& hidden, const Request& whole) {
  std::vector<Request> parts;
  for (const storage::KeyInterval& keys : hidden.Visible(storage::IntervalOf(whole.key(), whole.range_end()))) {
    parts.emplace_back(whole).set_key(std::string(keys.first));
    parts.back().set_range_end(std::string(keys.end));
  }
  return parts;
}

void SplitWideCompares(const storage::HiddenPrefixes& hidden, etcdserverpb::TxnRequest* txn) {
  for (int i = 0; i < txn->compare_size(); ++i) {
    // Any other compare would fail for an empty part.
    if (!IsWide(hidden, txn->compare(i)) || !HoldsWithoutKeys(txn->compare(i))) continue;
    const std::vector<etcdserverpb::Compare> parts = VisibleParts(hidden, txn->compare(i));
    *txn->mutable_compare(i) = parts.front();
    txn->mutable_compare()->Add(parts.begin() + 1, parts.end());
  }
}

}  // namespace

bool SplitWideWrites(const storage::HiddenPrefixes& hidden, etcdserverpb::TxnRequest* txn) {
  SplitWideCompares(hidden, txn);
  bool has_split = false;
  for (auto* const branch : {txn->mutable_success(), txn->mutable_failure()}) {
    for (etcdserverpb::RequestOp& op : *branch) {
      if (op.has_request_txn()) has_split |= SplitWideWrites(hidden, op.mutable_request_txn());
      if (!op.has_request_delete_range() || !IsWide(hidden, op.request_delete_range())) continue;
      for (auto& part : VisibleParts(hidden, op.request_delete_range()))
        *op.mutable_request_txn()->add_success()->mutable_request_delete_range() = std::move(part);
      has_split = true;
    }
  }
  return has_split;
}

void JoinSplitDeletes(const etcdserverpb::TxnRequest& asked, etcdserverpb::TxnResponse* response) {
  const auto& branch = response->succeeded() ? asked.success() : asked.failure();
  for (int i = 0; i < response->responses_size(); ++i) {
    etcdserverpb::ResponseOp& op = *response->mutable_responses(i);
    if (branch[i].has_request_txn()) {
      JoinSplitDeletes(branch[i].request_txn(), op.mutable_response_txn());
    } else if (op.has_response_txn()) {
      etcdserverpb::DeleteRangeResponse joined;
      for (etcdserverpb::ResponseOp& each : *op.mutable_response_txn()->mutable_responses()) {
        etcdserverpb::DeleteRangeResponse& part = *each.mutable_response_delete_range();
        *joined.mutable_header() = part.header();
        joined.set_deleted(joined.deleted() + part.deleted());
        for (mvccpb::KeyValue& pair : *part.mutable_prev_kvs()) *joined.add_prev_kvs() = std::move(pair);
      }
      *op.mutable_response_delete_range() = std::move(joined);
    }
  }
}

}  // namespace keel::server
