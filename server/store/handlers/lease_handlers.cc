#include <utility>

#include "server/cluster/versions/version_keeper.h"
#include "server/store/apply/request_check.h"
#include "server/store/guard/client_shares.h"
#include "server/store/handlers.h"
#include "server/store/lease/lease_bar.h"
#include "server/store/store.h"
#include "server/store/store_parts.h"

namespace keel::server {

void Handle(const StoreParts& parts, const Caller& caller, const etcdserverpb::LeaseGrantRequest& request,
            etcdserverpb::LeaseGrantResponse* response, Done done) {
  ClientShares& shares = *parts.shares;
  const auto ticket = shares.leases().Take(shares.HolderOf(caller.identity.get(), caller.origin));
  if (!ticket.ok()) return done(ticket.status());
  done = [&parts, origin = caller.origin, ticket = *ticket, response, done = std::move(done)](absl::Status status) mutable {
    const storage::LeaseId id{response->id()};
    if (status.ok()) parts.shares->KeepForLease(id, std::move(ticket));
    if (status.ok() && origin != nullptr) parts.member->leases->NoteClient(id, origin->address);
    done(std::move(status));
  };
  if (auto status = parts.admission->AdmitBytes(QuotaCost(request)); !status.ok()) {
    return parts.admission->RefuseBytes(std::move(status), std::move(done));
  }
  // The TTL is checked when the command is applied: an alarm comes first.
  command::Command command;
  *command.mutable_lease_grant() = request;
  parts.complete_grant(command.mutable_lease_grant());
  Propose(*parts.member, caller, std::move(command), response, std::move(done));
}

void Handle(const StoreParts& parts, const Caller& caller, const etcdserverpb::LeaseRevokeRequest& request,
            etcdserverpb::LeaseRevokeResponse* response, Done done) {
  command::Command command;
  *command.mutable_lease_revoke() = request;
  Propose(*parts.member, caller, std::move(command), response, std::move(done));
}

void Handle(const StoreParts& parts, const Caller& caller, const etcdserverpb::LeaseTimeToLiveRequest& request,
            etcdserverpb::LeaseTimeToLiveResponse* response, Done done) {
  const Member* const member = parts.member;
  const storage::LeaseId id{request.id()};
  auto look = [member, id, keys = request.keys(), deadline = caller.deadline, response,
               done = std::move(done)](const absl::Status& readable) mutable {
    if (!readable.ok()) return done(readable);
    member->leases->TimeToLive(
        id, deadline,
        [member, id, keys, response, done = std::move(done)](absl::StatusOr<server::LeaseTimeToLive> lease) mutable {
          if (!lease.ok()) return done(std::move(lease).status());
          response->set_id(id.value());
          response->set_ttl(lease->ttl);
          response->set_grantedttl(lease->granted_ttl);
          if (keys) {
            for (std::string& key : member->state->LeaseKeys(id)) response->add_keys(std::move(key));
          }
          member->FillHeader(member->state->current_revision().value(), response->mutable_header());
          done(absl::OkStatus());
        });
  };
  // The leader knows the time; the keys are this member's, which may not have applied the newest yet.
  if (!request.keys()) return AwaitCaughtUp(*member, caller, std::move(look));
  AwaitReadable(*member, caller, std::move(look));
}

void Handle(const StoreParts& parts, const Caller& caller, const etcdserverpb::LeaseLeasesRequest&,
            etcdserverpb::LeaseLeasesResponse* response, Done done) {
  AwaitCaughtUp(*parts.member, caller,
                [member = parts.member, response, done = std::move(done)](absl::Status caught_up) mutable {
                  if (!caught_up.ok()) return done(std::move(caught_up));
                  for (const storage::LeaseId id : member->leases->Leases()) response->add_leases()->set_id(id.value());
                  member->FillHeader(member->state->current_revision().value(), response->mutable_header());
                  done(absl::OkStatus());
                });
}

void Handle(const StoreParts& parts, const Caller& caller, const etcdserverpb::LeaseKeepAliveRequest& request,
            etcdserverpb::LeaseKeepAliveResponse* response, Done done) {
  const Member* member = parts.member;
  member->FillHeader(member->state->current_revision().value(), response->mutable_header());
  response->set_id(request.id());
  const storage::LeaseId id{request.id()};
  if (caller.origin != nullptr) member->leases->NoteClient(id, caller.origin->address);
  auto renewed = [response, done = std::move(done)](absl::StatusOr<int64_t> ttl) mutable {
    if (!ttl.ok()) return done(std::move(ttl).status());
    response->set_ttl(*ttl);
    done(absl::OkStatus());
  };
  member->leases->Renew(id, caller.deadline, std::move(renewed));
}

void Store::FindLeaseClients(const std::vector<storage::LeaseId>& ids, absl::AnyInvocable<void(LeaseAddresses)> done) const {
  parts_.member->leases->FindClients(ids, std::move(done));
}

void Store::RequireLeaseBars(Done done) const {
  VersionKeeper* const versions = parts_.member->versions;
  versions == nullptr ? done(absl::OkStatus()) : versions->Require(kLeaseBars, std::move(done));
}

}  // namespace keel::server
