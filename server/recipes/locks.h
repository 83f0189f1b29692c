#pragma once

#include <memory>
#include <utility>
#include "server/recipes/holders/lock_directory.h"
#include "server/recipes/lock/election_api.h"
#include "server/recipes/lock/lock_api.h"
#include "server/store/store.h"

namespace keel::server {

// These requests need the same rights as a client that implements the lock or election with key requests.
Needs NeedsOf(const v3lockpb::LockRequest& request);
Needs NeedsOf(const v3lockpb::UnlockRequest& request);
Needs NeedsOf(const v3electionpb::CampaignRequest& request);
Needs NeedsOf(const v3electionpb::ProclaimRequest& request);
Needs NeedsOf(const v3electionpb::ResignRequest& request);
Needs NeedsOf(const v3electionpb::LeaderRequest& request);

// Serves locks and elections as Store::Execute() serves other requests. Thread-safe.
class Locks {
 public:
  // `store` and the sources of the layers' locks must outlive this object.
  explicit Locks(Store* store, LockSources layers = {}) : store_(*store), layers_(std::move(layers)) {}

  void Execute(const Caller& caller, const v3lockpb::LockRequest& request, v3lockpb::LockResponse* response, Done done);
  void Execute(const Caller& caller, const v3lockpb::UnlockRequest& request, v3lockpb::UnlockResponse* response,
               Done done);
  void Execute(const Caller& caller, const v3electionpb::CampaignRequest& request,
               v3electionpb::CampaignResponse* response, Done done);
  void Execute(const Caller& caller, const v3electionpb::ProclaimRequest& request,
               v3electionpb::ProclaimResponse* response, Done done);
  void Execute(const Caller& caller, const v3electionpb::ResignRequest& request, v3electionpb::ResignResponse* response,
               Done done);
  void Execute(const Caller& caller, const v3electionpb::LeaderRequest& request, v3electionpb::LeaderResponse* response,
               Done done);
  // Observes an election. A slow reader skips values, but never the latest.
  void Execute(const Caller& caller, const v3electionpb::LeaderRequest& request, PieceSource* response, Done done);

  void Execute(const Caller& caller, const api::LockListRequest& request, api::LockListResponse* response, Done done) {
    ListLocks(store_, layers_, caller, request, response, std::move(done));
  }
  void Execute(const Caller& caller, const api::LockBreakRequest& request, api::LockBreakResponse* response,
               Done done) {
    BreakLock(store_, layers_, caller, request, response, std::move(done));
  }

  // Fails all waiting and future calls with kUnavailable. See OwnershipQueue::Stop().
  void Stop() { queue_->Stop(); }

 private:
  Store& store_;
  const LockSources layers_;
  const std::shared_ptr<OwnershipQueue> queue_ = OwnershipQueue::Create(&store_);
  LockApi locks_{&store_, queue_.get()};
  ElectionApi elections_{&store_, queue_.get()};
};

}  // namespace keel::server
