#include "server/store/handlers/namespace_handlers.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "server/cluster/versions/version_keeper.h"
#include "server/frontend/etcd/rpc_call.h"
#include "server/recipes/lock/ownership_queue.h"
#include "server/store/apply/namespace_commands.h"
#include "server/store/guard/history_shares.h"
#include "server/store/guard/namespace_rates.h"
#include "storage/state/auth_book.h"
#include "storage/state/namespace_errors.h"

namespace keel::server {
namespace {

constexpr RpcName NamespacesRpc(const char* method) { return {"keel.api.Namespaces", method}; }

bool MaySeeNamespace(const storage::AuthBook& auth, const std::string& caller, const api::Namespace& definition) {
  if (!auth.enabled()) return true;
  const authpb::User* const user = auth.FindUser(caller);
  if (user == nullptr) return false;
  constexpr std::string_view kRole = "role:";
  const std::string_view owner = definition.owner();
  return storage::HasRole(*user, storage::kRootName) || owner == "user:" + caller ||
         (owner.starts_with(kRole) && storage::HasRole(*user, owner.substr(kRole.size())));
}

// Linearizable, so that a downgrade and the namespaces are known when `done` decides.
void AwaitNamespacesAvailable(const Member& member, const Call& call, Done done) {
  AwaitReadable(member, call, [&member, done = std::move(done)](absl::Status readable) mutable {
    if (!readable.ok() || member.versions == nullptr || !member.store->namespaces()->empty()) {
      return done(std::move(readable));
    }
    member.versions->Survey([done = std::move(done)](const absl::StatusOr<std::vector<MemberVersion>>& all) mutable {
      done(all.ok() ? CheckFeature(*all, kNamespaces) : all.status());
    });
  });
}

}  // namespace

void NamespaceService::AddTo(RpcMethods* methods) const {
  AddUnary(methods, base_, NamespacesRpc("NamespaceSet"), this, &NamespaceService::Set);
  AddUnary(methods, base_, NamespacesRpc("NamespaceRemove"), this, &NamespaceService::Remove);
  AddUnary(methods, base_, NamespacesRpc("NamespaceList"), this, &NamespaceService::List);
}

void NamespaceService::Set(const Call& call, const api::NamespaceSetRequest& request,
                           api::NamespaceSetResponse* response, Done done) const {
  if (absl::Status status = storage::CheckDefinition(request.definition()); !status.ok()) {
    return done(std::move(status));
  }
  command::NamespaceChange change;
  *change.mutable_set() = request.definition();
  change.DiscardUnknownFields();
  change.set_count_keys(kNamespaceCountKeys);
  Change(call, std::move(change), response->mutable_header(),
         [this, &request, response, done = std::move(done)](absl::Status status) mutable {
           const std::shared_ptr<const storage::NamespaceBook> book = base_->member->store->namespaces();
           const storage::Namespace* const space = book->Find(request.definition().prefix());
           if (status.ok() && (space == nullptr || !Describe(*space, response->mutable_status()))) {
             *response->mutable_status()->mutable_definition() = request.definition();
           }
           done(std::move(status));
         });
}

void NamespaceService::Remove(const Call& call, const api::NamespaceRemoveRequest& request,
                              api::NamespaceRemoveResponse* response, Done done) const {
  command::NamespaceChange change;
  change.set_remove(request.prefix());
  Change(call, std::move(change), response->mutable_header(), std::move(done));
}

void NamespaceService::Change(const Call& call, command::NamespaceChange change, etcdserverpb::ResponseHeader* header,
                              Done done) const {
  const Member& member = *base_->member;
  command::Command command = CommandOf(call.caller());
  *command.mutable_namespace_change() = std::move(change);
  AwaitNamespacesAvailable(member, call,
                           [&member, deadline = call.deadline, command = std::move(command), header,
                            done = std::move(done)](absl::Status available) mutable {
                             if (!available.ok()) return done(std::move(available));
                             auto answer = [&member, header,
                                            done = std::move(done)](const absl::StatusOr<ApplyResult>& result) mutable {
                               if (!result.ok()) return done(result.status());
                               member.FillHeader(result->revision, header);
                               done(result->status);
                             };
                             member.proposer->Submit(std::move(command), deadline, std::move(answer));
                           });
}

void NamespaceService::List(const Call& call, const api::NamespaceListRequest& request,
                            api::NamespaceListResponse* response, Done done) const {
  auto list = [this, caller = call.caller().user(), &request, response]() -> absl::Status {
    const Member& member = *base_->member;
    member.FillHeader(member.store->current_revision().value(), response->mutable_header());
    const std::shared_ptr<const storage::AuthBook> auth = member.store->auth();
    const std::shared_ptr<const storage::NamespaceBook> book = member.store->namespaces();
    for (const auto& [prefix, space] : book->all()) {
      if (!request.prefix().empty() && request.prefix() != prefix) continue;
      api::NamespaceStatus status;
      if (MaySeeNamespace(*auth, caller, space->definition()) && Describe(*space, &status)) {
        *response->add_namespaces() = std::move(status);
      }
    }
    const bool is_missing = !request.prefix().empty() && response->namespaces().empty();
    return is_missing ? storage::NamespaceNotFoundError(request.prefix()) : absl::OkStatus();
  };
  AwaitReadable(*base_->member, call,
                [this, list = std::move(list), done = std::move(done)](absl::Status readable) mutable {
                  if (!readable.ok()) return done(std::move(readable));
                  // Off the threads of Raft: there may be a thousand.
                  base_->readers->Run([list = std::move(list), done = std::move(done)]() mutable { done(list()); });
                });
}

std::vector<api::NamespaceStatus> NamespaceService::Statuses() const {
  std::vector<api::NamespaceStatus> statuses;
  const std::shared_ptr<const storage::NamespaceBook> book = base_->member->store->namespaces();
  for (const auto& [prefix, space] : book->all()) {
    if (!Describe(*space, &statuses.emplace_back())) statuses.pop_back();
  }
  return statuses;
}

bool NamespaceService::Describe(const storage::Namespace& space, api::NamespaceStatus* status) const {
  const Member& member = *base_->member;
  const std::optional<storage::NamespaceUse> use = member.store->UseOf(space.prefix());
  if (!use.has_value()) return false;
  *status->mutable_definition() = space.definition();
  status->set_bytes(use->bytes);
  status->set_keys(use->keys);
  status->set_counting(use->is_counting());
  status->set_compact_revision(std::max<int64_t>(member.store->compact_revisions().Of(space.keys()).value(), 0));
  *status->mutable_traffic() = base_->rates->TrafficOf(space.prefix(), member.clock->Now());
  const api::Namespace& limits = space.definition();
  std::string& refusing = *status->mutable_traffic()->mutable_refusing();
  // A recent refusal no longer counts once the limit has been removed, or is twice the use.
  if (refusing == "keys" && (limits.max_keys() == 0 || use->keys <= limits.max_keys() / 2)) refusing.clear();
  if (refusing == "bytes" && (limits.max_bytes() == 0 || use->bytes <= limits.max_bytes() / 2)) refusing.clear();
  if (limits.max_keys() != 0 && use->keys >= limits.max_keys()) refusing = "keys";
  if (limits.max_bytes() != 0 && use->bytes >= limits.max_bytes()) refusing = "bytes";
  if (base_->histories->Refuses(*member.store, space.prefix())) refusing = "history";
  return true;
}

}  // namespace keel::server
