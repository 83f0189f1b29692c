#include <utility>
#include "server/cluster/versions/version_keeper.h"
#include "server/layers/discovery/model/family.h"
#include "server/layers/zookeeper/model/commands.h"
#include "server/store/apply/command_family.h"
#include "server/store/guard/client_shares.h"
#include "server/store/handlers.h"
#include "server/store/store_parts.h"

namespace keel::server {
namespace {

// An operator must be able to drop the ZooKeeper tree while the store is full.
bool OnlyDeletes(const api::ImportRequest& request) {
  if (request.family() != kZooKeeperFamily) return false;
  const std::optional<zookeeper::Command> command = zookeeper::ParseCommand(request.request());
  const auto* const replace = command.has_value() ? std::get_if<zookeeper::Replace>(&*command) : nullptr;
  return replace != nullptr && replace->nodes.empty() && replace->sessions.empty();
}

uint32_t RecordedClusterVersion(const storage::StateStore& state) {
  std::vector<MemberVersion> members;
  for (storage::MemberRecord& record : state.members()) members.push_back({.record = std::move(record)});
  return ClusterVersion(members);
}

}  // namespace

void Handle(const StoreParts& parts, const Caller& caller, const FamilyRequest& request, FamilyReply* reply,
            Done done) {
  FairShare::Ticket ticket;
  if (request.grants_lease && !caller.is_internal) {
    auto taken = parts.shares->leases().Take(parts.shares->HolderOf(caller.identity.get(), caller.origin));
    if (!taken.ok()) return done(taken.status());
    ticket = *std::move(taken);
  }
  pb::LeaseGrantRequest grant;
  parts.complete_grant(&grant);
  command::Command command;
  *command.mutable_family() = request.command;
  command.mutable_family()->set_first_lease(grant.id());
  if (request.command.family() == kConsulFamily)
    consul::SetClusterVersion(RecordedClusterVersion(*parts.member->state), command.mutable_family());
  command.set_internal(caller.is_internal);
  if (caller.identity != nullptr) *command.mutable_caller() = *caller.identity;

  Proposer::Done applied = [&parts, reply, ticket, lease = grant.id(),
                            done = std::move(done)](absl::StatusOr<ApplyResult> result) mutable {
    if (!result.ok()) return done(result.status());
    if (ticket != nullptr && result->status.ok())
      parts.shares->KeepForLease(storage::LeaseId(lease), std::move(ticket));
    if (auto* bytes = std::get_if<std::string>(&result->response)) reply->bytes = std::move(*bytes);
    reply->revision = result->revision;
    done(result->status);
  };
  const Member& member = *parts.member;
  auto submit = [&member, command = std::move(command), deadline = caller.deadline,
                 applied = std::move(applied)](const absl::Status& supported) mutable {
    supported.ok() ? member.proposer->Submit(std::move(command), deadline, std::move(applied)) : applied(supported);
  };
  // A simulated member has no VersionKeeper.
  member.versions == nullptr ? submit(absl::OkStatus()) : member.versions->Require(kOtherProtocols, std::move(submit));
}

void Handle(const StoreParts& parts, const Caller& caller, const api::ImportRequest& request,
            api::ImportResponse* response, Done done) {
  FamilyRequest wrapped;
  wrapped.command.set_family(request.family());
  wrapped.command.set_request(request.request());
  if (!OnlyDeletes(request)) wrapped.command.set_stored_bytes(static_cast<int64_t>(request.request().size()));
  if (!IsUnderstood(wrapped.command)) return done(errors::kUnknownCommand());
  const auto reply = std::make_shared<FamilyReply>();
  Handle(parts, caller, wrapped, reply.get(),
         [&parts, reply, response, done = std::move(done)](absl::Status status) mutable {
           response->set_reply(std::move(reply->bytes));
           parts.member->FillHeader(reply->revision, response->mutable_header());
           done(std::move(status));
         });
}

}  // namespace keel::server
