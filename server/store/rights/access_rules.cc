#include "server/store/rights/access_rules.h"

namespace keel::server {
namespace {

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
  // Only creating a watcher needs rights. Other requests concern watchers that were already authorized.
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
