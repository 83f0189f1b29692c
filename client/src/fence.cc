#include "client/src/fence.h"

#include <algorithm>
#include <utility>

namespace keel::client {
namespace {

Op BehindFences(const Op& op, const std::vector<Compare>& fences) {
  if (op.txn() != nullptr) return Fence::Expand(*op.txn(), fences);
  if (op.get() != nullptr || fences.empty()) return op;
  Txn wrapper;
  for (const Compare& fence : fences) wrapper.If(fence);
  return std::move(wrapper).Then(op);
}

OpResponse UnwrapWrite(const Op& write, TxnResponse wrapper) {
  if (!wrapper.responses.empty()) return std::move(wrapper.responses.front());
  return write.put() != nullptr ? OpResponse{PutResponse()} : OpResponse{DeleteResponse()};
}

}  // namespace

Txn Fence::Add(Txn txn, const Compare& is_owner) {
  txn.fences_.push_back(is_owner);
  return std::move(txn).If(is_owner);
}

bool Fence::IsIn(const Txn& txn) {
  const auto has_fence = [](const Op& op) { return op.txn() != nullptr && IsIn(*op.txn()); };
  return !txn.fences_.empty() || std::ranges::any_of(txn.then_, has_fence) || std::ranges::any_of(txn.else_, has_fence);
}

Txn Fence::Expand(const Txn& txn, const std::vector<Compare>& outer) {
  Txn plain;
  plain.compares_ = txn.compares_;
  for (const Op& op : txn.then_) plain.Then(BehindFences(op, outer));
  std::vector<Compare> fences = outer;
  for (const Compare& fence : txn.fences_) {
    fences.push_back(fence);
    // A serializable read leaves the transaction's consistency to the caller's operations.
    if (ReadsFences(txn)) plain.Else(Get(fence.key, {.serializable = true, .keys_only = true}));
  }
  for (const Op& op : txn.else_) plain.Else(BehindFences(op, fences));
  return plain;
}

bool Fence::Collapse(const Txn& txn, TxnResponse* response) {
  std::vector<OpResponse>& answers = response->responses;
  const std::vector<Op>& ops = response->succeeded ? txn.then_ : txn.else_;
  const size_t reads = !response->succeeded && ReadsFences(txn) ? txn.fences_.size() : 0;
  if (answers.size() != reads + ops.size()) return false;

  response->lock_lost = !response->succeeded && !ReadsFences(txn);
  for (size_t i = 0; i < reads; ++i) {
    if (!answers[i].is_range()) return false;
    const std::vector<KeyValue>& found = answers[i].range().kvs;
    response->lock_lost |= found.empty() || found.front().create_revision != txn.fences_[i].number;
  }
  answers.erase(answers.begin(), answers.begin() + static_cast<std::ptrdiff_t>(reads));

  for (size_t i = 0; i < ops.size(); ++i) {
    auto* const nested = std::get_if<TxnResponse>(&answers[i].response);
    if (nested == nullptr) continue;
    if (ops[i].txn() == nullptr) {
      answers[i] = UnwrapWrite(ops[i], std::move(*nested));
    } else if (!Collapse(*ops[i].txn(), nested)) {
      return false;
    }
  }
  return true;
}

}  // namespace keel::client
