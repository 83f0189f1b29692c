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

class WideSplitter {
 public:
  explicit WideSplitter(const Member& member)
      : private_(member.families->private_prefixes()), hidden_(*member.hidden), state_(*member.state) {}

  WideSplit Run(etcdserverpb::TxnRequest* txn) {
    Split(txn);
    if (guards_.empty()) return {.has_deletes = has_deletes_};
    etcdserverpb::TxnRequest inner = std::exchange(*txn, {});
    txn->mutable_compare()->Add(guards_.begin(), guards_.end());
    *txn->add_success()->mutable_request_txn() = std::move(inner);
    return {.has_deletes = has_deletes_, .is_guarded = true};
  }

 private:
  using Compare = etcdserverpb::Compare;

  void Split(etcdserverpb::TxnRequest* txn) {
    SplitCompares(txn);
    for (auto* const branch : {txn->mutable_success(), txn->mutable_failure()}) {
      for (etcdserverpb::RequestOp& op : *branch) {
        if (op.has_request_txn()) Split(op.mutable_request_txn());
        if (!op.has_request_delete_range() || !IsWide(private_, op.request_delete_range())) continue;
        for (auto& part : VisibleParts(private_, op.request_delete_range()))
          *op.mutable_request_txn()->add_success()->mutable_request_delete_range() = std::move(part);
        has_deletes_ = true;
      }
    }
  }

  void SplitCompares(etcdserverpb::TxnRequest* txn) {
    for (int i = 0; i < txn->compare_size(); ++i) {
      if (!IsWide(hidden_, txn->compare(i))) continue;
      std::vector<Compare> parts = VisibleParts(hidden_, txn->compare(i));
      Compare first = parts.front();
      // Such a compare fails for an empty part, but should only if all parts are empty.
      if (!HoldsWithoutKeys(first)) std::erase_if(parts, [this](const Compare& part) { return !GuardHasKeys(part); });
      if (parts.empty()) parts.push_back(std::move(first));
      *txn->mutable_compare(i) = parts.front();
      txn->mutable_compare()->Add(parts.begin() + 1, parts.end());
    }
  }

  // Returns whether the range has a key here, and adds the guard that apply finds the same.
  bool GuardHasKeys(const Compare& part) {
    bool has_keys = false;
    const auto note = [&has_keys](std::string_view, const storage::KeyFacts&) {
      has_keys = true;
      return false;
    };
    state_.View().ForEach(part.key(), part.range_end(), note).IgnoreError();
    Compare& guard = guards_.emplace_back(part);
    guard.set_target(Compare::VERSION);
    guard.set_result(has_keys ? Compare::GREATER : Compare::EQUAL);
    guard.set_version(0);
    return has_keys;
  }

  const storage::HiddenPrefixes& private_;
  const storage::HiddenPrefixes& hidden_;  // It is empty under --open-layer-records.
  const storage::StateStore& state_;
  std::vector<Compare> guards_;
  bool has_deletes_ = false;
};

}  // namespace

WideSplit SplitWideWrites(const Member& member, etcdserverpb::TxnRequest* txn) { return WideSplitter(member).Run(txn); }

void RemoveGuard(etcdserverpb::TxnResponse* response) {
  etcdserverpb::TxnResponse inner = std::move(*response->mutable_responses(0)->mutable_response_txn());
  *inner.mutable_header() = response->header();
  *response = std::move(inner);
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
