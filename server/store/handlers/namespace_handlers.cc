#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "server/cluster/versions/version_keeper.h"
#include "server/store/apply/command_family.h"
#include "server/store/apply/namespace_commands.h"
#include "server/store/guard/history_shares.h"
#include "server/store/guard/namespace_rates.h"
#include "server/store/handlers.h"
#include "server/store/store_parts.h"
#include "storage/state/auth_book.h"
#include "storage/state/namespace_errors.h"

namespace keel::server {
namespace {

bool MaySeeNamespace(const storage::AuthBook& auth, const std::string& caller, const api::Namespace& definition) {
  if (!auth.enabled()) return true;
  const authpb::User* const user = auth.FindUser(caller);
  if (user == nullptr) return false;
  constexpr std::string_view kRole = "role:";
  const std::string_view owner = definition.owner();
  return storage::HasRole(*user, storage::kRootName) || owner == "user:" + caller ||
         (owner.starts_with(kRole) && storage::HasRole(*user, owner.substr(kRole.size())));
}

// Checks that the cluster version allows namespaces. Waits for a read index first, to see the current namespaces and
// any downgrade.
void AwaitNamespacesAvailable(const Member& member, const Caller& caller, Done done) {
  AwaitReadable(member, caller, [&member, done = std::move(done)](absl::Status readable) mutable {
    if (!readable.ok() || member.versions == nullptr || !member.state->namespaces()->empty()) {
      return done(std::move(readable));
    }
    member.versions->Survey([done = std::move(done)](const absl::StatusOr<std::vector<MemberVersion>>& all) mutable {
      done(all.ok() ? CheckFeature(*all, kNamespaces) : all.status());
    });
  });
}

// Proposes `change` once it is known that every member can apply it.
void ChangeNamespace(const Member& member, const Caller& caller, command::NamespaceChange change,
                     etcdserverpb::ResponseHeader* header, Done done) {
  command::Command command;
  *command.mutable_namespace_change() = std::move(change);
  auto propose = [&member, caller, command = std::move(command), header,
                  done = std::move(done)](absl::Status available) mutable {
    if (!available.ok()) return done(std::move(available));
    Propose(member, caller, std::move(command), header, std::move(done));
  };
  AwaitNamespacesAvailable(member, caller, std::move(propose));
}

// Returns the prefix of a namespace that must give way to `wanted`, because no operator has asked for it. Returns an
// empty string if there is none, or if another namespace is in the way too.
std::string AutomaticNamespaceWithin(const Member& member, const api::Namespace& wanted) {
  storage::NamespaceBook book = *member.state->namespaces();
  std::string found;
  for (const CommandFamily* const family : member.families->all()) {
    const std::string& prefix = family->private_prefix;
    const storage::Namespace* const space = book.Find(prefix);
    if (space == nullptr || prefix == wanted.prefix() || !prefix.starts_with(wanted.prefix())) continue;
    api::Namespace automatic;
    automatic.set_prefix(prefix);
    automatic.set_history_seconds(family->history_seconds);
    if (space->definition().SerializeAsString() == automatic.SerializeAsString()) book.Remove(found = prefix);
  }
  return book.Put(wanted).ok() ? found : "";
}

// Returns false if the namespace has been removed meanwhile.
bool DescribeNamespace(const StoreParts& parts, const storage::Namespace& space, api::NamespaceStatus* status) {
  const Member& member = *parts.member;
  const std::optional<storage::NamespaceUse> use = member.state->UseOf(space.prefix());
  if (!use.has_value()) return false;
  *status->mutable_definition() = space.definition();
  status->set_bytes(use->bytes);
  status->set_keys(use->keys);
  status->set_counting(use->is_counting());
  status->set_compact_revision(std::max<int64_t>(member.state->compact_revisions().Of(space.keys()).value(), 0));
  *status->mutable_traffic() = parts.rates->TrafficOf(space.prefix(), member.clock->Now());
  const api::Namespace& limits = space.definition();
  std::string& refusing = *status->mutable_traffic()->mutable_refusing();
  // Stops reporting a recent refusal if the limit has been removed, or usage is at most half of it.
  if (refusing == "keys" && (limits.max_keys() == 0 || use->keys <= limits.max_keys() / 2)) refusing.clear();
  if (refusing == "bytes" && (limits.max_bytes() == 0 || use->bytes <= limits.max_bytes() / 2)) refusing.clear();
  if (limits.max_keys() != 0 && use->keys >= limits.max_keys()) refusing = "keys";
  if (limits.max_bytes() != 0 && use->bytes >= limits.max_bytes()) refusing = "bytes";
  if (parts.histories->Refuses(*member.state, space.prefix())) refusing = "history";
  return true;
}

}  // namespace

void Handle(const StoreParts& parts, const Caller& caller, const api::NamespaceSetRequest& request,
            api::NamespaceSetResponse* response, Done done) {
  if (absl::Status status = storage::CheckDefinition(request.definition()); !status.ok()) {
    return done(std::move(status));
  }
  command::NamespaceChange change;
  if (const std::string inner = AutomaticNamespaceWithin(*parts.member, request.definition()); !inner.empty()) {
    change.set_remove(inner);
    auto again = [&parts, caller, &request, response, done = std::move(done)](const absl::Status& removed) mutable {
      removed.ok() ? Handle(parts, caller, request, response, std::move(done)) : done(removed);
    };
    return ChangeNamespace(*parts.member, caller, std::move(change), response->mutable_header(), std::move(again));
  }
  *change.mutable_set() = request.definition();
  change.DiscardUnknownFields();
  change.set_count_keys(kNamespaceCountKeys);
  ChangeNamespace(
      *parts.member, caller, std::move(change), response->mutable_header(),
      [&parts, &request, response, done = std::move(done)](absl::Status status) mutable {
        const std::shared_ptr<const storage::NamespaceBook> book = parts.member->state->namespaces();
        const storage::Namespace* const space = book->Find(request.definition().prefix());
        if (status.ok() && (space == nullptr || !DescribeNamespace(parts, *space, response->mutable_status()))) {
          *response->mutable_status()->mutable_definition() = request.definition();
        }
        done(std::move(status));
      });
}

void Handle(const StoreParts& parts, const Caller& caller, const api::NamespaceRemoveRequest& request,
            api::NamespaceRemoveResponse* response, Done done) {
  command::NamespaceChange change;
  change.set_remove(request.prefix());
  ChangeNamespace(*parts.member, caller, std::move(change), response->mutable_header(), std::move(done));
}

void Handle(const StoreParts& parts, const Caller& caller, const api::NamespaceListRequest& request,
            api::NamespaceListResponse* response, Done done) {
  auto list = [&parts, user = caller.who().user(), &request, response]() -> absl::Status {
    const Member& member = *parts.member;
    member.FillHeader(member.state->current_revision().value(), response->mutable_header());
    const std::shared_ptr<const storage::AuthBook> auth = member.state->auth();
    const std::shared_ptr<const storage::NamespaceBook> book = member.state->namespaces();
    for (const auto& [prefix, space] : book->all()) {
      if (!request.prefix().empty() && request.prefix() != prefix) continue;
      api::NamespaceStatus status;
      if (MaySeeNamespace(*auth, user, space->definition()) && DescribeNamespace(parts, *space, &status)) {
        *response->add_namespaces() = std::move(status);
      }
    }
    const bool is_missing = !request.prefix().empty() && response->namespaces().empty();
    return is_missing ? storage::NamespaceNotFoundError(request.prefix()) : absl::OkStatus();
  };
  AwaitReadable(*parts.member, caller,
                [&parts, list = std::move(list), done = std::move(done)](absl::Status readable) mutable {
                  if (!readable.ok()) return done(std::move(readable));
                  // Moves from Raft's thread to a reader thread, because there may be a thousand namespaces to list.
                  parts.readers->Run([list = std::move(list), done = std::move(done)]() mutable { done(list()); });
                });
}

std::vector<api::NamespaceStatus> NamespaceStatuses(const StoreParts& parts) {
  std::vector<api::NamespaceStatus> statuses;
  const std::shared_ptr<const storage::NamespaceBook> book = parts.member->state->namespaces();
  for (const auto& [prefix, space] : book->all()) {
    if (!DescribeNamespace(parts, *space, &statuses.emplace_back())) statuses.pop_back();
  }
  return statuses;
}

}  // namespace keel::server
