#include "server/store/lease/lease_clients.h"

#include <utility>
#include "server/store/lease/renewal_memory.h"

namespace keel::server {
namespace {

// Merges the answers of the members. The latest contact with a lease counts.
class ClientCensus {
 public:
  ClientCensus(size_t members, absl::AnyInvocable<void(LeaseAddresses)> done)
      : missing_(members), done_(std::move(done)) {}

  void Add(const peer::LeaseClientsResponse& answer) {
    absl::ReleasableMutexLock lock(&mutex_);
    for (const peer::LeaseClientsResponse::Client& client : answer.clients()) {
      uint64_t& age = ages_.try_emplace(client.lease_id(), client.age()).first->second;
      if (client.age() > age) continue;
      age = client.age();
      addresses_[storage::LeaseId(client.lease_id())] = client.address();
    }
    if (--missing_ > 0) return;
    lock.Release();
    done_(std::move(addresses_));
  }

 private:
  absl::Mutex mutex_;
  size_t missing_;
  absl::flat_hash_map<int64_t, uint64_t> ages_;
  LeaseAddresses addresses_;
  absl::AnyInvocable<void(LeaseAddresses)> done_;
};

}  // namespace

void LeaseClients::Note(storage::LeaseId id, const std::string& address) {
  absl::MutexLock lock(&mutex_);
  if (clients_.size() >= sweep_at_) {
    absl::erase_if(clients_, [this](const auto& client) { return !store_.Lease(client.first).has_value(); });
    clients_.rehash(0);
    sweep_at_ = 2 * clients_.size() + 64;
  }
  Client& client = clients_[id];
  client.address = address;
  client.heard = clock_.Now();
}

peer::LeaseClientsResponse LeaseClients::Find(const peer::LeaseClientsRequest& request) const {
  peer::LeaseClientsResponse response;
  absl::MutexLock lock(&mutex_);
  const absl::Time now = clock_.Now();
  for (const int64_t id : request.lease_ids()) {
    const auto known = clients_.find(storage::LeaseId(id));
    if (known == clients_.end()) continue;
    peer::LeaseClientsResponse::Client& client = *response.add_clients();
    client.set_lease_id(id);
    client.set_address(known->second.address);
    client.set_age(AgeOf(known->second.heard, now));
  }
  return response;
}

void LeaseClients::FindInCluster(const std::vector<storage::LeaseId>& ids, LeaseForwarder* peers,
                                 absl::Duration timeout, absl::AnyInvocable<void(LeaseAddresses)> done) const {
  if (ids.empty()) return done({});
  peer::LeaseClientsRequest request;
  request.set_cluster_id(store_.cluster_id());
  for (const storage::LeaseId id : ids) request.add_lease_ids(id.value());
  std::vector<storage::MemberRecord> others = store_.members();
  std::erase_if(others, [this](const storage::MemberRecord& member) { return member.id == self_.value(); });
  const auto census = std::make_shared<ClientCensus>(others.size() + 1, std::move(done));
  for (const storage::MemberRecord& member : others) {
    peers->AskForClients(raft::MemberId(member.id), request, clock_.Now() + timeout,
                         [census](absl::StatusOr<peer::LeaseClientsResponse> answer) {
                           census->Add(std::move(answer).value_or(peer::LeaseClientsResponse()));
                         });
  }
  census->Add(Find(request));
}

}  // namespace keel::server
