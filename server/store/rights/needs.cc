#include "server/store/rights/needs.h"

#include <algorithm>

namespace keel::server {
namespace {

void AddNeeds(const etcdserverpb::RangeRequest& request, Needs* needs) {
  needs->keys.push_back({Access::kRead, request.key(), request.range_end()});
}

void AddNeeds(const etcdserverpb::PutRequest& request, Needs* needs) {
  needs->kind = Needs::Kind::kChange;
  needs->stores = true;
  needs->keys.push_back({Access::kWrite, request.key()});
  if (request.prev_kv()) needs->keys.push_back({Access::kRead, request.key()});
  if (request.lease() != 0) needs->leases.push_back({Access::kWrite, request.lease()});
}

void AddNeeds(const etcdserverpb::DeleteRangeRequest& request, Needs* needs) {
  needs->kind = Needs::Kind::kChange;
  needs->keys.push_back({Access::kWrite, request.key(), request.range_end()});
  if (request.prev_kv()) needs->keys.push_back({Access::kRead, request.key(), request.range_end()});
}

bool AsksForAbsence(const etcdserverpb::Compare& compare) {
  using etcdserverpb::Compare;
  // At most one of these numbers is set.
  const int64_t number = std::max({compare.create_revision(), compare.mod_revision(), compare.version()});
  return compare.target() != Compare::VALUE && compare.target() != Compare::LEASE &&
         compare.result() == Compare::EQUAL && number == 0;
}

void AddNeeds(const etcdserverpb::TxnRequest& request, Needs* needs) {
  using etcdserverpb::RequestOp;
  for (const etcdserverpb::Compare& compare : request.compare()) {
    needs->keys.push_back({Access::kRead, compare.key(), compare.range_end(), !AsksForAbsence(compare)});
    needs->takes_lock = true;
  }
  for (const auto* branch : {&request.success(), &request.failure()}) {
    for (const RequestOp& op : *branch) {
      switch (op.request_case()) {
        case RequestOp::kRequestRange:
          AddNeeds(op.request_range(), needs);
          break;
        case RequestOp::kRequestPut:
          AddNeeds(op.request_put(), needs);
          break;
        case RequestOp::kRequestDeleteRange:
          AddNeeds(op.request_delete_range(), needs);
          break;
        case RequestOp::kRequestTxn:
          AddNeeds(op.request_txn(), needs);
          break;
        case RequestOp::REQUEST_NOT_SET:
          break;
      }
    }
  }
}

template <typename Request>
Needs KeyNeeds(const Request& request) {
  Needs needs{.who = Needs::Who::kKeyUser, .kind = Needs::Kind::kRead};
  AddNeeds(request, &needs);
  // Every recipe for a lock puts a key on a lease under some condition.
  needs.takes_lock &= !needs.leases.empty();
  return needs;
}

}  // namespace

Needs NeedsOf(const etcdserverpb::RangeRequest& request) { return KeyNeeds(request); }
Needs NeedsOf(const etcdserverpb::PutRequest& request) { return KeyNeeds(request); }
Needs NeedsOf(const etcdserverpb::DeleteRangeRequest& request) { return KeyNeeds(request); }
Needs NeedsOf(const etcdserverpb::TxnRequest& request) { return KeyNeeds(request); }
Needs NeedsOf(const etcdserverpb::CompactionRequest&) { return {.who = Needs::Who::kRoot}; }
Needs NeedsOf(const etcdserverpb::LeaseGrantRequest&) { return {.who = Needs::Who::kAnyUser}; }

Needs NeedsOf(const etcdserverpb::LeaseRevokeRequest& request) {
  return {.who = Needs::Who::kAnyUser, .leases = {{Access::kWrite, request.id()}}};
}

Needs NeedsOf(const etcdserverpb::AlarmRequest& request) {
  if (request.action() != etcdserverpb::AlarmRequest::GET) return {.who = Needs::Who::kRoot};
  return {.who = Needs::Who::kAnyUser, .kind = Needs::Kind::kRead};
}

Needs NeedsOf(const command::Command& command) {
  using command::Command;
  if (command.internal()) return {.who = Needs::Who::kAnybody};
  switch (command.body_case()) {
    case Command::kPut:
      return NeedsOf(command.put());
    case Command::kDeleteRange:
      return NeedsOf(command.delete_range());
    case Command::kTxn:
      return NeedsOf(command.txn());
    case Command::kCompaction:
      return NeedsOf(command.compaction());
    case Command::kLeaseGrant:
      return NeedsOf(command.lease_grant());
    case Command::kLeaseRevoke:
      return NeedsOf(command.lease_revoke());
    case Command::kAlarm:
      return NeedsOf(command.alarm());
    case Command::kFamily:
      return {.who = Needs::Who::kAnyUser};  // The family checks the rest.
    case Command::kLeaseCheckpoint:
      if (!command.layout_change().empty()) break;
      if (const command::LeaseBar& bar = command.lease_bar(); command.has_lease_bar()) {
        if (!bar.owner().empty()) return {.who = Needs::Who::kNamedUser, .user = bar.owner()};
        return {.who = Needs::Who::kAnyUser, .leases = {{Access::kWrite, bar.id()}}};
      }
      [[fallthrough]];
    case Command::kLeaseExpire:
    case Command::kMemberAttributes:
      return {.who = Needs::Who::kAnybody};  // Clients cannot cause these commands.
    case Command::kAuth:
    case Command::kNamespaceChange:
    case Command::kMigration:
    case Command::BODY_NOT_SET:
      break;
  }
  return {.who = Needs::Who::kRoot};
}

void Needs::Add(const Needs& other) {
  if (other.kind == Kind::kChange) kind = Kind::kChange;
  takes_lock |= other.takes_lock;
  keys.insert(keys.end(), other.keys.begin(), other.keys.end());
  kept.insert(kept.end(), other.kept.begin(), other.kept.end());
}

Needs NeedsOfKey(Access access, std::string key) {
  Needs needs{.who = Needs::Who::kKeyUser, .kind = access == Access::kRead ? Needs::Kind::kRead : Needs::Kind::kChange};
  needs.keys.push_back({access, needs.Keep(std::move(key))});
  return needs;
}

Needs NeedsOfPrefix(Access access, const std::string& prefix) {
  Needs needs = NeedsOfKey(access, prefix);
  needs.keys.back().range_end = needs.Keep(PrefixEnd(prefix));
  return needs;
}

std::string PrefixEnd(std::string_view prefix) {
  while (!prefix.empty() && prefix.back() == '\xff') prefix.remove_suffix(1);
  if (prefix.empty()) return std::string(1, '\0');
  std::string end(prefix);
  end.back() = static_cast<char>(static_cast<unsigned char>(end.back()) + 1);
  return end;
}

}  // namespace keel::server
