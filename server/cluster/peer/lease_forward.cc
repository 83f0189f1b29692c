#include "server/cluster/peer/lease_forward.h"

#include <utility>

#include "base/errors.h"
#include "base/status_macros.h"
#include "proto/peer.pb.h"
#include "server/cluster/peer/peer_identity.h"
#include "server/cluster/peer/peer_method.h"

namespace keel::server {
namespace {

constexpr char kLeaseForward[] = "keel.peer.LeaseForward";

void Renew(const peer::RenewRequest& request, absl::Time deadline, Delivery* delivery,
           const PeerAnswer<peer::RenewResponse>& answer) {
  std::vector<storage::LeaseId> ids;
  ids.reserve(static_cast<size_t>(request.lease_ids_size()));
  for (const int64_t id : request.lease_ids()) ids.emplace_back(id);
  const bool asked = delivery->WithLeases([&](LeaseTarget& leases) {
    leases.RenewAsLeader(std::move(ids), deadline, [answer](const absl::StatusOr<std::vector<int64_t>>& ttls) {
      if (!ttls.ok()) return answer(ttls.status());
      peer::RenewResponse response;
      response.mutable_ttls()->Add(ttls->begin(), ttls->end());
      answer(std::move(response));
    });
  });
  if (!asked) answer(errors::kLeaseLeaderElsewhere());
}

void TimeToLive(storage::LeaseId id, absl::Time deadline, Delivery* delivery,
                const PeerAnswer<peer::TimeToLiveResponse>& answer) {
  const bool asked = delivery->WithLeases([&](LeaseTarget& leases) {
    leases.TimeToLiveAsLeader(id, deadline, [answer](const absl::StatusOr<LeaseTimeToLive>& ttl) {
      if (!ttl.ok()) return answer(ttl.status());
      peer::TimeToLiveResponse response;
      response.set_ttl(ttl->ttl);
      response.set_granted_ttl(ttl->granted_ttl);
      answer(std::move(response));
    });
  });
  if (!asked) answer(errors::kLeaseLeaderElsewhere());
}

template <typename Request, typename Response, typename Serve>
void AddRenewalsMethod(RpcMethods* methods, const char* name, const PeerIdentity* identity, Delivery* delivery,
                       Serve serve) {
  AddPeerMethod<Request, Response>(
      methods, "keel.peer.Renewals", name,
      [=](const Request& request, absl::Time /*deadline*/, const PeerAnswer<Response>& answer) {
        const absl::Status status = identity->CheckCall(request.cluster_id(), request.founding_id());
        if (!status.ok()) return answer(status);
        const bool asked = delivery->WithLeases([&](LeaseTarget& leases) {
          RenewalRecorder* const memory = leases.renewal_memory();
          if (memory == nullptr) return answer(absl::UnimplementedError("renewals are not recorded"));
          answer(serve(*memory, request));
        });
        if (!asked) answer(absl::UnavailableError("the member is starting or stopping"));
      });
}

}  // namespace

void AddLeaseForwardMethods(RpcMethods* methods, const PeerIdentity* identity, Delivery* delivery) {
  AddRenewalsMethod<peer::RecordRenewalsRequest, peer::RecordRenewalsResponse>(
      methods, "Record", identity, delivery,
      [](RenewalRecorder& memory, const auto& request) -> absl::StatusOr<peer::RecordRenewalsResponse> {
        KEEL_RETURN_IF_ERROR(memory.Record(request));
        return peer::RecordRenewalsResponse();
      });
  AddRenewalsMethod<peer::RecallRenewalsRequest, peer::RecallRenewalsResponse>(
      methods, "Recall", identity, delivery,
      [](RenewalRecorder& memory, const auto& request) { return memory.Recall(request); });
  AddRenewalsMethod<peer::LeaseClientsRequest, peer::LeaseClientsResponse>(
      methods, "Clients", identity, delivery,
      [](RenewalRecorder& memory, const auto& request) { return memory.Clients(request); });
  AddPeerMethod<peer::RenewRequest, peer::RenewResponse>(
      methods, kLeaseForward, "Renew",
      [identity, delivery](const peer::RenewRequest& request, absl::Time deadline,
                           const PeerAnswer<peer::RenewResponse>& answer) {
        const absl::Status status = identity->CheckCall(request.cluster_id(), request.founding_id());
        if (!status.ok()) return answer(status);
        Renew(request, deadline, delivery, answer);
      });
  AddPeerMethod<peer::TimeToLiveRequest, peer::TimeToLiveResponse>(
      methods, kLeaseForward, "TimeToLive",
      [identity, delivery](const peer::TimeToLiveRequest& request, absl::Time deadline,
                           const PeerAnswer<peer::TimeToLiveResponse>& answer) {
        const absl::Status status = identity->CheckCall(request.cluster_id(), request.founding_id());
        if (!status.ok()) return answer(status);
        TimeToLive(storage::LeaseId(request.lease_id()), deadline, delivery, answer);
      });
}

void LeaseForwardClient::Renew(RpcChannel* channel, const std::vector<storage::LeaseId>& ids, absl::Time deadline,
                               absl::AnyInvocable<void(absl::StatusOr<std::vector<int64_t>>)> done) {
  peer::RenewRequest request;
  request.set_cluster_id(identity_.cluster_id());
  request.set_founding_id(identity_.founding_id());
  for (const storage::LeaseId id : ids) request.add_lease_ids(id.value());
  calls_.Ask<peer::RenewResponse>(
      channel, "/keel.peer.LeaseForward/Renew", request, deadline,
      [asked = ids.size(), done = std::move(done)](const absl::StatusOr<peer::RenewResponse>& response) mutable {
        if (!response.ok()) return done(response.status());
        if (static_cast<size_t>(response->ttls_size()) != asked) {
          return done(absl::InternalError("the leader answered for other leases"));
        }
        done(std::vector<int64_t>(response->ttls().begin(), response->ttls().end()));
      });
}

void LeaseForwardClient::TimeToLive(RpcChannel* channel, storage::LeaseId id, absl::Time deadline,
                                    absl::AnyInvocable<void(absl::StatusOr<LeaseTimeToLive>)> done) {
  peer::TimeToLiveRequest request;
  request.set_cluster_id(identity_.cluster_id());
  request.set_founding_id(identity_.founding_id());
  request.set_lease_id(id.value());
  calls_.Ask<peer::TimeToLiveResponse>(
      channel, "/keel.peer.LeaseForward/TimeToLive", request, deadline,
      [done = std::move(done)](const absl::StatusOr<peer::TimeToLiveResponse>& response) mutable {
        if (!response.ok()) return done(response.status());
        done(LeaseTimeToLive{.ttl = response->ttl(), .granted_ttl = response->granted_ttl()});
      });
}

void LeaseForwardClient::RecordRenewals(RpcChannel* channel, peer::RecordRenewalsRequest request,
                                        absl::Time deadline, LeaseForwarder::Recorded done) {
  request.set_founding_id(identity_.founding_id());
  calls_.Ask(
      channel, "/keel.peer.Renewals/Record", request.SerializeAsString(), deadline,
      [done = std::move(done)](const absl::StatusOr<std::string>& response) mutable { done(response.status()); });
}

void LeaseForwardClient::RecallRenewals(RpcChannel* channel, peer::RecallRenewalsRequest request,
                                        absl::Time deadline, LeaseForwarder::Recalled done) {
  request.set_founding_id(identity_.founding_id());
  calls_.Ask<peer::RecallRenewalsResponse>(channel, "/keel.peer.Renewals/Recall", request, deadline, std::move(done));
}

void LeaseForwardClient::AskForClients(RpcChannel* channel, peer::LeaseClientsRequest request, absl::Time deadline,
                                       LeaseForwarder::ClientsFound done) {
  request.set_founding_id(identity_.founding_id());
  calls_.Ask<peer::LeaseClientsResponse>(channel, "/keel.peer.Renewals/Clients", request, deadline, std::move(done));
}

}  // namespace keel::server
