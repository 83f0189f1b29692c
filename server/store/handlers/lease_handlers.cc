#include "server/store/handlers/lease_handlers.h"

#include <utility>

#include "server/store/apply/request_check.h"

namespace keel::server {

void LeaseHandlers::LeaseGrant(const Call& call, const etcdserverpb::LeaseGrantRequest& request,
                               etcdserverpb::LeaseGrantResponse* response, Done done) {
  if (auto status = base_->admission->AdmitBytes(QuotaCost(request)); !status.ok()) {
    return base_->admission->RefuseBytes(std::move(status), std::move(done));
  }
  // The TTL is checked when the command is applied: an alarm comes first.
  command::Command command;
  *command.mutable_lease_grant() = request;
  {
    absl::MutexLock lock(&mu_);
    ChooseLease(base_->member->leases->minimum_ttl(), &random_, command.mutable_lease_grant());
  }
  Propose(*base_->member, call, std::move(command), response, std::move(done));
}

void LeaseHandlers::LeaseRevoke(const Call& call, const etcdserverpb::LeaseRevokeRequest& request,
                                etcdserverpb::LeaseRevokeResponse* response, Done done) const {
  command::Command command;
  *command.mutable_lease_revoke() = request;
  Propose(*base_->member, call, std::move(command), response, std::move(done));
}

void LeaseHandlers::LeaseTimeToLive(const Call& call, const etcdserverpb::LeaseTimeToLiveRequest& request,
                                    etcdserverpb::LeaseTimeToLiveResponse* response, Done done) const {
  const Member* const member = base_->member;
  const storage::LeaseId id{request.id()};
  auto look = [member, id, keys = request.keys(), deadline = call.deadline, response,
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
            for (std::string& key : member->store->LeaseKeys(id)) response->add_keys(std::move(key));
          }
          member->FillHeader(member->store->current_revision().value(), response->mutable_header());
          done(absl::OkStatus());
        });
  };
  // The leader knows the time; the keys are this member's, which may not have applied the newest yet.
  if (!request.keys()) return AwaitCaughtUp(*member, call, std::move(look));
  AwaitReadable(*member, call, std::move(look));
}

void LeaseHandlers::LeaseLeases(const Call& call, const etcdserverpb::LeaseLeasesRequest&,
                                etcdserverpb::LeaseLeasesResponse* response, Done done) const {
  AwaitCaughtUp(*base_->member, call,
                [member = base_->member, response, done = std::move(done)](absl::Status caught_up) mutable {
                  if (!caught_up.ok()) return done(std::move(caught_up));
                  for (const storage::LeaseId id : member->leases->Leases()) response->add_leases()->set_id(id.value());
                  member->FillHeader(member->store->current_revision().value(), response->mutable_header());
                  done(absl::OkStatus());
                });
}

void LeaseHandlers::KeepAlive(const etcdserverpb::LeaseKeepAliveRequest& request,
                              etcdserverpb::LeaseKeepAliveResponse* response, Done done) const {
  const Member* member = base_->member;
  member->FillHeader(member->store->current_revision().value(), response->mutable_header());
  response->set_id(request.id());
  const storage::LeaseId id{request.id()};
  const absl::Time deadline = member->clock->Now() + member->limits.request_timeout;
  auto renewed = [response, done = std::move(done)](absl::StatusOr<int64_t> ttl) mutable {
    if (!ttl.ok()) return done(std::move(ttl).status());
    response->set_ttl(*ttl);
    done(absl::OkStatus());
  };
  member->leases->Renew(id, deadline, std::move(renewed));
}

}  // namespace keel::server
