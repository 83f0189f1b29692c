#include "client/src/fence.h"

#include <algorithm>
#include <utility>

#include "client/src/txn_folding.h"

namespace keel::client {
namespace {

using RequestOps = google::protobuf::RepeatedPtrField<etcdserverpb::RequestOp>;

// This is the default of --max-txn-ops. Servers do not tell clients their setting.
constexpr int kUsualTxnPlaces = 128;

bool OnlyReads(const Op& op) { return op.get() != nullptr || (op.txn() != nullptr && op.txn()->is_read_only()); }

void CopyReads(const RequestOps& from, RequestOps* to) {
  for (const etcdserverpb::RequestOp& op : from) {
    if (op.has_request_range()) *to->Add() = op;
    if (!op.has_request_txn()) continue;
    etcdserverpb::TxnRequest* const nested = to->Add()->mutable_request_txn();
    *nested->mutable_compare() = op.request_txn().compare();
    CopyReads(op.request_txn().success(), nested->mutable_success());
    CopyReads(op.request_txn().failure(), nested->mutable_failure());
  }
}

// Moves the conditions at the ascending positions `fences` into a transaction around the rest.
void WrapInFences(const std::vector<int>& fences, etcdserverpb::TxnRequest* request) {
  etcdserverpb::TxnRequest inner;
  inner.Swap(request);
  for (auto at = fences.rbegin(); at != fences.rend(); ++at) {
    request->add_compare()->Swap(inner.mutable_compare(*at));
    inner.mutable_compare()->DeleteSubrange(*at, 1);
  }
  CopyReads(inner.failure(), request->add_failure()->mutable_request_txn()->mutable_success());
  request->add_success()->mutable_request_txn()->Swap(&inner);
}

}  // namespace

Txn Fence::Add(Txn txn, const Compare& is_owner) {
  txn.fences_.push_back(static_cast<int>(txn.compares_.size()));
  return std::move(txn).If(is_owner);
}

bool Fence::IsIn(const Txn& txn) {
  const auto has_fence = [](const Op& op) { return op.txn() != nullptr && IsIn(*op.txn()); };
  return !txn.fences_.empty() || std::ranges::any_of(txn.then_, has_fence) || std::ranges::any_of(txn.else_, has_fence);
}

void Fence::Expand(const Txn& txn, etcdserverpb::TxnRequest* request) {
  const int before = PlacesTaken(*request);
  outline_ = ExpandTxn(txn, Level::kTop, request);
  const int after = PlacesTaken(*request);
  if (after <= std::max(before, kUsualTxnPlaces)) return;
  folded_places_ = after - before;
  unfolded_ = *request;
  FoldTxn(folded_places_, request);
}

Fence::Outline Fence::ExpandOp(const Op& op, etcdserverpb::RequestOp* request) {
  if (op.txn() != nullptr) return ExpandTxn(*op.txn(), Level::kNested, request->mutable_request_txn());
  if (op.get() != nullptr) return {.kind = Outline::Kind::kGet};
  return {.kind = op.put() != nullptr ? Outline::Kind::kPut : Outline::Kind::kDelete};
}

Fence::Outline Fence::ExpandTxn(const Txn& txn, Level level, etcdserverpb::TxnRequest* request) {
  Outline outline;
  for (int i = 0; i < request->success_size(); ++i) {
    outline.then_ops.push_back(ExpandOp(txn.then_[i], request->mutable_success(i)));
  }
  for (int i = 0; i < request->failure_size(); ++i) {
    outline.else_ops.push_back(ExpandOp(txn.else_[i], request->mutable_failure(i)));
  }
  if (txn.fences_.empty()) return outline;

  // Conditions see the state before the whole transaction, but a nested read sees earlier writes. So only at the top
  // does a read show whether a fence has held.
  const bool has_conditions = txn.compares_.size() > txn.fences_.size();
  if (!std::ranges::all_of(txn.else_, OnlyReads) || (has_conditions && level == Level::kNested)) {
    outline.kind = Outline::Kind::kWrapped;
    WrapInFences(txn.fences_, request);
    return outline;
  }

  // The caller's operations decide whether the answer may be stale. If there are none, a linearizable read forbids it.
  outline.kind = Outline::Kind::kFlat;
  const bool is_empty = level == Level::kTop && txn.then_.empty() && txn.else_.empty();
  if (!has_conditions && !is_empty) return outline;
  RequestOps reads;
  for (const int at : txn.fences_) {
    etcdserverpb::RangeRequest* const read = reads.Add()->mutable_request_range();
    read->set_key(txn.compares_[at].key);
    read->set_keys_only(true);
    read->set_serializable(!is_empty);
    outline.tokens.push_back(txn.compares_[at].number);
  }
  for (etcdserverpb::RequestOp& op : *request->mutable_failure()) reads.Add()->Swap(&op);
  request->mutable_failure()->Swap(&reads);
  return outline;
}

bool Fence::Collapse(TxnResponse* response) const {
  if (folded_places_ > 0 && !UnfoldResponse(folded_places_, unfolded_, response)) return false;
  return CollapseTxn(outline_, Writes::kSent, response);
}

bool Fence::CollapseTxn(const Outline& txn, Writes writes, TxnResponse* response) {
  std::vector<OpResponse>& answers = response->responses;
  if (txn.kind == Outline::Kind::kWrapped) {
    if (answers.size() != 1 || !answers[0].is_txn()) return false;
    TxnResponse inner = std::get<TxnResponse>(std::move(answers[0].response));
    response->lock_lost = !response->succeeded;
    response->succeeded = response->succeeded && inner.succeeded;
    answers = std::move(inner.responses);
    if (response->lock_lost) writes = Writes::kLeftOut;
  } else if (txn.kind == Outline::Kind::kFlat && !response->succeeded) {
    response->lock_lost = txn.tokens.empty();
    for (const int64_t token : txn.tokens) {
      if (answers.empty() || !answers[0].is_range()) return false;
      const std::vector<KeyValue>& found = answers[0].range().kvs;
      response->lock_lost |= found.empty() || found[0].create_revision != token;
      answers.erase(answers.begin());
    }
  }
  return CollapseBranch(response->succeeded ? txn.then_ops : txn.else_ops, writes, &answers);
}

bool Fence::CollapseBranch(const std::vector<Outline>& ops, Writes writes, std::vector<OpResponse>* answers) {
  auto answer = answers->begin();
  for (const Outline& op : ops) {
    if (writes == Writes::kLeftOut) {
      if (op.kind == Outline::Kind::kPut) answer = answers->insert(answer, OpResponse{PutResponse()});
      if (op.kind == Outline::Kind::kDelete) answer = answers->insert(answer, OpResponse{DeleteResponse()});
    }
    if (answer == answers->end()) return false;
    auto* const nested = std::get_if<TxnResponse>(&answer->response);
    if (nested != nullptr && !CollapseTxn(op, writes, nested)) return false;
    ++answer;
  }
  return answer == answers->end();
}

}  // namespace keel::client
