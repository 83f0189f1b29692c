#include "server/store/rights/access_rules.h"

#include "server/recipes/lock/ownership_queue.h"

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
  const Needs::Keys queue = needs.keys.front();
  if (lease == 0) {
    needs.keys.push_back({Access::kWrite, queue.key, queue.range_end});  // The key is yet to be chosen.
  } else {
    needs.keys.push_back({Access::kWrite, needs.Keep(OwnershipKey(queue.key, lease))});
    needs.leases.push_back({Access::kWrite, lease});
  }
  return needs;
}

Needs NeedsToCompareAndWrite(std::string_view key) {
  return {.who = Needs::Who::kKeyUser, .keys = {{Access::kRead, key}, {Access::kWrite, key}}};
}

Needs NeedsToChangeNamespace(const std::string& prefix) {
  Needs needs{.who = Needs::Who::kRoot};
  needs.keys.push_back({Access::kWrite, prefix, needs.Keep(PrefixEnd(prefix))});
  return needs;
}

}  // namespace

Needs NeedsToRead(std::string_view key, std::string_view range_end) {
  return {.who = Needs::Who::kKeyUser, .kind = Needs::Kind::kRead, .keys = {{Access::kRead, key, range_end}}};
}

Needs NeedsOf(const etcdserverpb::WatchRequest& request) {
  // The others are about watchers that the stream has been granted already.
  if (!request.has_create_request()) return {.who = Needs::Who::kAnybody, .kind = Needs::Kind::kRead};
  Needs needs = NeedsToRead(request.create_request().key(), request.create_request().range_end());
  needs.creates_watch = true;
  return needs;
}

Needs NeedsOf(const etcdserverpb::LeaseTimeToLiveRequest& request) {
  Needs needs{.who = Needs::Who::kAnyUser, .kind = Needs::Kind::kRead};
  if (request.keys()) needs.leases.push_back({Access::kRead, request.id()});
  return needs;
}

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

Needs NeedsOf(const api::NamespaceSetRequest& request) { return NeedsToChangeNamespace(request.definition().prefix()); }
Needs NeedsOf(const api::NamespaceRemoveRequest& request) { return NeedsToChangeNamespace(request.prefix()); }

Needs NeedsOf(const etcdserverpb::AuthRoleGrantPermissionRequest& request) {
  Needs needs{.who = Needs::Who::kRoot, .role = request.name()};
  const authpb::Permission& granted = request.perm();
  if (granted.permtype() != authpb::Permission::WRITE)
    needs.keys.push_back({Access::kRead, granted.key(), granted.range_end()});
  if (granted.permtype() != authpb::Permission::READ)
    needs.keys.push_back({Access::kWrite, granted.key(), granted.range_end()});
  return needs;
}

Needs NeedsOf(const etcdserverpb::AuthRoleRevokePermissionRequest& request) {
  return {.who = Needs::Who::kRoot,
          .keys = {{Access::kRead, request.key(), request.range_end()},
                   {Access::kWrite, request.key(), request.range_end()}},
          .role = request.role()};
}

}  // namespace keel::server
