#pragma once

#include <functional>
#include <memory>
#include <utility>

#include "records/kv.h"
#include "server/store/store.h"

namespace keel::server {

// Takes the steps of one request on a thread that may wait for the store. Each step is checked, limited and audited as
// the caller's. Owned by one thread.
class BlockingStore {
 public:
  BlockingStore(Store* store, Caller caller) : store_(*store), caller_(std::move(caller)) {
    caller_.timeline = nullptr;
    caller_.waits = false;
  }

  // Calls `start`, and waits for the end of the work that it begins.
  static absl::Status Await(const std::function<void(Done)>& start);

  template <typename Request, typename Response>
  absl::Status Execute(const Request& request, Response* response) {
    caller_.request_bytes = request.ByteSizeLong();
    return Await([&](Done done) { store_.Execute(caller_, request, response, std::move(done)); });
  }
  absl::StatusOr<FamilyReply> Execute(FamilyRequest request);
  // Returns kResourceExhausted for a response above 16 MiB, unless the caller is the member.
  absl::StatusOr<pb::TxnResponse> Transact(const pb::TxnRequest& request);
  absl::StatusOr<records::TxnResult> Commit(const records::Txn& txn);

  const Caller& caller() const { return caller_; }
  // Returns the reply memory of the largest read, which stands for the request's own response.
  const std::shared_ptr<ReplyShare>& largest_share() const { return largest_share_; }

 private:
  Store& store_;
  Caller caller_;
  size_t largest_bytes_ = 0;
  std::shared_ptr<ReplyShare> largest_share_;
};

std::vector<records::Pair> PairsOfRange(const pb::RangeResponse& range);

}  // namespace keel::server
