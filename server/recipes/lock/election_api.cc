#include "server/recipes/lock/election_api.h"

#include <utility>

#include "base/errors.h"

namespace keel::server {
namespace {

using v3electionpb::LeaderKey;

// What a request that stands on its leader may not lack.
absl::Status CheckLeader(bool has_leader, const LeaderKey& leader) {
  if (!has_leader) return errors::kNoLeaderKey();
  if (leader.key().empty()) return AsUnknown(errors::kEmptyKey());
  return absl::OkStatus();
}

v3electionpb::LeaderResponse ToResponse(Store& store, OwnershipQueue::Follower::Item item) {
  v3electionpb::LeaderResponse response;
  store.FillHeader(item.revision.value(), response.mutable_header());
  *response.mutable_kv() = std::move(item.kv);
  return response;
}

// A transaction that runs only while `leader` stands. `done` gets its result when it was applied.
void SubmitWhileLeading(Store* store, const Caller& caller, const LeaderKey& leader, etcdserverpb::RequestOp op,
                        absl::AnyInvocable<void(absl::StatusOr<ApplyResult>)> done) {
  command::Command command;
  etcdserverpb::TxnRequest* txn = command.mutable_txn();
  etcdserverpb::Compare* compare = txn->add_compare();
  compare->set_key(leader.key());
  compare->set_target(etcdserverpb::Compare::CREATE);
  compare->set_result(etcdserverpb::Compare::EQUAL);
  compare->set_create_revision(leader.rev());
  *txn->add_success() = std::move(op);
  store->Propose(caller, std::move(command), [done = std::move(done)](absl::StatusOr<ApplyResult> result) mutable {
    const absl::Status status = result.ok() ? result->status : result.status();
    if (status.ok()) {
      done(std::move(result));
    } else {
      done(AsUnknown(status));
    }
  });
}

bool Succeeded(const ApplyResult& result) {
  const auto* txn = std::get_if<etcdserverpb::TxnResponse>(&result.response);
  return txn != nullptr && txn->succeeded();
}

class ElectionObservation final : public Observation {
 public:
  ElectionObservation(Store* store, std::shared_ptr<OwnershipQueue::Follower> follower)
      : store_(store), follower_(std::move(follower)) {}

  void Cancel() override { follower_->Cancel(); }

  void Next(absl::AnyInvocable<void(absl::StatusOr<v3electionpb::LeaderResponse>)> done) override {
    follower_->Next(
        [store = store_, done = std::move(done)](absl::StatusOr<OwnershipQueue::Follower::Item> item) mutable {
          if (item.ok()) {
            done(ToResponse(*store, *std::move(item)));
          } else {
            done(item.status());
          }
        });
  }

 private:
  Store* const store_;
  const std::shared_ptr<OwnershipQueue::Follower> follower_;
};

}  // namespace

std::shared_ptr<PendingCall> ElectionApi::Campaign(
    const v3electionpb::CampaignRequest& request,
    absl::AnyInvocable<void(absl::StatusOr<v3electionpb::CampaignResponse>)> done, const Caller& caller) {
  return queue_->AwaitTurn(
      {.prefix = request.name() + "/",
       .lease = request.lease(),
       .value = request.value(),
       .on_existing = TurnRequest::OnExisting::kReplaceValue,
       .gone = errors::kCandidateLeaseEnded,
       .caller = {.identity = caller.identity}},
      [store = store_, name = request.name(), done = std::move(done)](absl::StatusOr<Turn> turn) mutable {
        if (!turn.ok()) {
          done(turn.status());
          return;
        }
        v3electionpb::CampaignResponse response;
        store->FillHeader(turn->queued_at.value(), response.mutable_header());
        LeaderKey* leader = response.mutable_leader();
        leader->set_name(name);
        leader->set_key(turn->key);
        leader->set_rev(turn->create.value());
        leader->set_lease(turn->lease);
        done(std::move(response));
      });
}

void ElectionApi::Proclaim(const v3electionpb::ProclaimRequest& request,
                           absl::AnyInvocable<void(absl::StatusOr<v3electionpb::ProclaimResponse>)> done,
                           const Caller& caller) {
  if (absl::Status status = CheckLeader(request.has_leader(), request.leader()); !status.ok()) {
    done(std::move(status));
    return;
  }
  etcdserverpb::RequestOp op;
  etcdserverpb::PutRequest* put = op.mutable_request_put();
  put->set_key(request.leader().key());
  put->set_value(request.value());
  // A leader key that names no lease keeps the one it has: without any it would never end.
  put->set_lease(request.leader().lease());
  put->set_ignore_lease(request.leader().lease() == 0);
  SubmitWhileLeading(store_, caller, request.leader(), std::move(op),
                     [store = store_, done = std::move(done)](absl::StatusOr<ApplyResult> result) mutable {
                       if (!result.ok()) {
                         done(result.status());
                       } else if (!Succeeded(*result)) {
                         done(errors::kNotElected());
                       } else {
                         v3electionpb::ProclaimResponse response;
                         store->FillHeader(result->revision, response.mutable_header());
                         done(std::move(response));
                       }
                     });
}

void ElectionApi::Leader(const v3electionpb::LeaderRequest& request,
                         absl::AnyInvocable<void(absl::StatusOr<v3electionpb::LeaderResponse>)> done) {
  queue_->ReadOldest(request.name() + "/", [store = store_, done = std::move(done)](
                                               absl::StatusOr<OwnershipQueue::Follower::Item> item) mutable {
    if (item.ok()) {
      done(ToResponse(*store, *std::move(item)));
    } else if (absl::IsNotFound(item.status())) {
      done(errors::kNobodyElected());
    } else {
      done(item.status());
    }
  });
}

void ElectionApi::Resign(const v3electionpb::ResignRequest& request,
                         absl::AnyInvocable<void(absl::StatusOr<v3electionpb::ResignResponse>)> done,
                         const Caller& caller) {
  if (absl::Status status = CheckLeader(request.has_leader(), request.leader()); !status.ok()) {
    done(std::move(status));
    return;
  }
  etcdserverpb::RequestOp op;
  op.mutable_request_delete_range()->set_key(request.leader().key());
  SubmitWhileLeading(store_, caller, request.leader(), std::move(op),
                     [store = store_, done = std::move(done)](absl::StatusOr<ApplyResult> result) mutable {
                       if (!result.ok()) {
                         done(result.status());
                         return;
                       }
                       v3electionpb::ResignResponse response;
                       store->FillHeader(result->revision, response.mutable_header());
                       done(std::move(response));
                     });
}

std::shared_ptr<Observation> ElectionApi::Observe(const v3electionpb::LeaderRequest& request) {
  return std::make_shared<ElectionObservation>(store_, queue_->Follow(request.name() + "/"));
}

}  // namespace keel::server
