#include "client/src/txn_folding.h"

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

namespace keel::client {
namespace {

// Conditions cannot be folded, so nothing is gained unless a branch is longer than they are.
bool IsWorthFolding(const etcdserverpb::TxnRequest& request) {
  return std::max(request.success_size(), request.failure_size()) > request.compare_size() + 2;
}

// Each pair shortens the branch by one, and the nesting takes two places.
int PairsToFold(int places, int operations) { return operations >= 2 * (places + 2) ? places + 2 : 0; }

}  // namespace

int PlacesTaken(const etcdserverpb::TxnRequest& request) {
  int nested = 0;
  for (const auto* branch : {&request.success(), &request.failure()}) {
    for (const etcdserverpb::RequestOp& op : *branch) {
      if (op.has_request_txn()) nested = std::max(nested, PlacesTaken(op.request_txn()));
    }
  }
  return std::max({request.compare_size(), request.success_size(), request.failure_size()}) + nested;
}

void FoldTxn(int places, etcdserverpb::TxnRequest* request) {
  const bool folds = IsWorthFolding(*request);
  for (auto* branch : {request->mutable_success(), request->mutable_failure()}) {
    for (etcdserverpb::RequestOp& op : *branch) {
      if (op.has_request_txn()) FoldTxn(places, op.mutable_request_txn());
    }
    const int pairs = folds ? PairsToFold(places, branch->size()) : 0;
    for (int i = 0; i < pairs; ++i) {
      etcdserverpb::TxnRequest pair;
      pair.add_success()->Swap(branch->Mutable(2 * i));
      pair.add_success()->Swap(branch->Mutable(2 * i + 1));
      branch->Mutable(i)->mutable_request_txn()->Swap(&pair);
    }
    branch->DeleteSubrange(pairs, pairs);
  }
}

bool UnfoldResponse(int places, const etcdserverpb::TxnRequest& original, TxnResponse* response) {
  const auto& branch = response->succeeded ? original.success() : original.failure();
  int pairs = IsWorthFolding(original) ? PairsToFold(places, branch.size()) : 0;
  std::vector<OpResponse> answers;
  for (OpResponse& answer : response->responses) {
    if (pairs-- <= 0) {
      answers.push_back(std::move(answer));
    } else if (auto* const pair = std::get_if<TxnResponse>(&answer.response)) {
      std::ranges::move(pair->responses, std::back_inserter(answers));
    }
  }
  if (std::ssize(answers) != branch.size()) return false;
  for (int i = 0; i < branch.size(); ++i) {
    auto* const nested = std::get_if<TxnResponse>(&answers[i].response);
    if (nested != nullptr && !UnfoldResponse(places, branch[i].request_txn(), nested)) return false;
  }
  response->responses = std::move(answers);
  return true;
}

}  // namespace keel::client
