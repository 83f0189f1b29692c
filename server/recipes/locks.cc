#include "server/recipes/locks.h"

#include <string>
#include <utility>
#include "server/store/apply/request_check.h"

namespace keel::server {
namespace {

Needs NeedsToSeeQueue(const std::string& name) {
  Needs needs{.who = Needs::Who::kKeyUser, .kind = Needs::Kind::kRead};
  const std::string_view prefix = needs.Keep(name + "/");
  needs.keys.push_back({Access::kRead, prefix, needs.Keep(PrefixEnd(prefix))});
  return needs;
}

Needs NeedsToQueue(const std::string& name, int64_t lease) {
  Needs needs = NeedsToSeeQueue(name);
  needs.kind = Needs::Kind::kChange;
  needs.stores = true;
  needs.takes_lock = true;
  const Needs::Keys queue = needs.keys.front();
  if (lease == 0) {
    // Without a lease the key is not known yet, so the caller needs write access to the queue's whole range.
    needs.keys.push_back({Access::kWrite, queue.key, queue.range_end});
  } else {
    needs.keys.push_back({Access::kWrite, needs.Keep(OwnershipKey(queue.key, lease))});
    needs.leases.push_back({Access::kWrite, lease});
  }
  return needs;
}

Needs NeedsToCompareAndWrite(std::string_view key) {
  return {.who = Needs::Who::kKeyUser, .keys = {{Access::kRead, key}, {Access::kWrite, key}}};
}

// Returns a callback that stores its result in `response` and then calls `done`.
template <typename Response>
absl::AnyInvocable<void(absl::StatusOr<Response>)> Filling(Response* response, Done done) {
  return [response, done = std::move(done)](absl::StatusOr<Response> result) mutable {
    if (!result.ok()) return done(std::move(result).status());
    *response = *std::move(result);
    done(absl::OkStatus());
  };
}

void CancelWhenGone(const Caller& caller, std::shared_ptr<PendingCall> pending) {
  if (caller.cancellation != nullptr)
    caller.cancellation->OnCancel([pending = std::move(pending)] { pending->Cancel(); });
}

}  // namespace

Needs NeedsOf(const v3lockpb::LockRequest& request) { return NeedsToQueue(request.name(), request.lease()); }
Needs NeedsOf(const v3electionpb::CampaignRequest& request) { return NeedsToQueue(request.name(), request.lease()); }
Needs NeedsOf(const v3electionpb::LeaderRequest& request) { return NeedsToSeeQueue(request.name()); }
Needs NeedsOf(const v3electionpb::ResignRequest& request) { return NeedsToCompareAndWrite(request.leader().key()); }

Needs NeedsOf(const v3lockpb::UnlockRequest& request) {
  return {.who = Needs::Who::kKeyUser, .keys = {{Access::kWrite, request.key()}}};
}

Needs NeedsOf(const v3electionpb::ProclaimRequest& request) {
  Needs needs = NeedsToCompareAndWrite(request.leader().key());
  needs.stores = true;
  if (request.leader().lease() != 0) needs.leases.push_back({Access::kWrite, request.leader().lease()});
  return needs;
}

void Locks::Execute(const Caller& caller, const v3lockpb::LockRequest& request, v3lockpb::LockResponse* response,
                    Done done) {
  RequestTerms terms = TermsOf(NeedsOf(request), request, response);
  terms.stored_bytes = QueueCost(request.name(), "", request.lease());
  terms.makes_lease = request.lease() == 0;
  auto work = [this, &request, response](const Caller& checked, Done end) {
    CancelWhenGone(checked, locks_.Lock(request, Filling(response, std::move(end)), checked));
  };
  store_.Guard(caller, std::move(terms), work, std::move(done));
}

void Locks::Execute(const Caller& caller, const v3lockpb::UnlockRequest& request, v3lockpb::UnlockResponse* response,
                    Done done) {
  auto work = [this, &request, response](const Caller& checked, Done end) {
    locks_.Unlock(request, Filling(response, std::move(end)), checked);
  };
  store_.Guard(caller, TermsOf(NeedsOf(request), request, response), work, std::move(done));
}

void Locks::Execute(const Caller& caller, const v3electionpb::CampaignRequest& request,
                    v3electionpb::CampaignResponse* response, Done done) {
  RequestTerms terms = TermsOf(NeedsOf(request), request, response);
  terms.stored_bytes = QueueCost(request.name(), request.value(), request.lease());
  terms.makes_lease = request.lease() == 0;
  auto work = [this, &request, response](const Caller& checked, Done end) {
    CancelWhenGone(checked, elections_.Campaign(request, Filling(response, std::move(end)), checked));
  };
  store_.Guard(caller, std::move(terms), work, std::move(done));
}

void Locks::Execute(const Caller& caller, const v3electionpb::ProclaimRequest& request,
                    v3electionpb::ProclaimResponse* response, Done done) {
  RequestTerms terms = TermsOf(NeedsOf(request), request, response);
  etcdserverpb::PutRequest put;
  put.set_key(request.leader().key());
  put.set_value(request.value());
  terms.stored_bytes = QuotaCost(put);
  auto work = [this, &request, response](const Caller& checked, Done end) {
    elections_.Proclaim(request, Filling(response, std::move(end)), checked);
  };
  store_.Guard(caller, std::move(terms), work, std::move(done));
}

void Locks::Execute(const Caller& caller, const v3electionpb::ResignRequest& request,
                    v3electionpb::ResignResponse* response, Done done) {
  auto work = [this, &request, response](const Caller& checked, Done end) {
    elections_.Resign(request, Filling(response, std::move(end)), checked);
  };
  store_.Guard(caller, TermsOf(NeedsOf(request), request, response), work, std::move(done));
}

void Locks::Execute(const Caller& caller, const v3electionpb::LeaderRequest& request,
                    v3electionpb::LeaderResponse* response, Done done) {
  auto work = [this, &request, response](const Caller&, Done end) {
    elections_.Leader(request, Filling(response, std::move(end)));
  };
  store_.Guard(caller, TermsOf(NeedsOf(request), request, response), work, std::move(done));
}

void Locks::Execute(const Caller& caller, const v3electionpb::LeaderRequest& request, PieceSource* response,
                    Done done) {
  auto work = [this, &request, response](const Caller& checked, Done end) {
    const std::shared_ptr<Observation> observation = elections_.Observe(request);
    CancelWhenGone(checked, observation);
    response->next = [observation](PieceSource::PieceDone take) {
      observation->Next([take = std::move(take)](const absl::StatusOr<v3electionpb::LeaderResponse>& leader) mutable {
        if (!leader.ok()) return take(leader.status());
        take(PieceSource::Piece{.message = Payload(leader->SerializeAsString())});
      });
    };
    end(absl::OkStatus());
  };
  store_.Guard(caller, TermsOf(NeedsOf(request), request, response), work, std::move(done));
}

}  // namespace keel::server
