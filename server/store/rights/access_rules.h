#pragma once

// NeedsOf() overloads for the client requests that needs.h does not cover. Store::Execute() does not compile for a
// request that has no NeedsOf().

#include "proto/etcdserver_auth.pb.h"
#include "proto/etcdserver_watch.pb.h"
#include "proto/health.pb.h"
#include "proto/keel_cluster.pb.h"
#include "proto/keel_history.pb.h"
#include "proto/keel_import.pb.h"
#include "proto/keel_migration.pb.h"
#include "proto/keel_namespace.pb.h"
#include "proto/keel_token.pb.h"
#include "server/store/apply/request_check.h"
#include "server/store/guard/admission.h"
#include "server/store/rights/needs.h"

namespace keel::server {

// --- Watches and leases.

Needs NeedsOf(const etcdserverpb::WatchRequest& request);
Needs NeedsToRead(std::string_view key, std::string_view range_end);
Needs NeedsOf(const etcdserverpb::LeaseTimeToLiveRequest& request);
// Renewals change nothing that is stored, and are audited as reads.
inline Needs NeedsOf(const etcdserverpb::LeaseKeepAliveRequest& request) {
  return {.who = Needs::Who::kAnyUser, .kind = Needs::Kind::kRead, .leases = {{Access::kWrite, request.id()}}};
}
inline Needs NeedsOf(const etcdserverpb::LeaseLeasesRequest&) {
  return {.who = Needs::Who::kAnyUser, .kind = Needs::Kind::kRead, .reads_all_leases = true};
}

// --- Cluster and maintenance.

inline Needs NeedsOf(const etcdserverpb::MemberListRequest&) {
  return {.who = Needs::Who::kAnyUser, .kind = Needs::Kind::kRead};
}
inline Needs NeedsOf(const api::UpgradeStatusRequest&) {
  return {.who = Needs::Who::kAnyUser, .kind = Needs::Kind::kRead};
}
inline Needs NeedsOf(const etcdserverpb::StatusRequest&) {
  return {.who = Needs::Who::kAnyUser, .kind = Needs::Kind::kRead};
}
inline Needs NeedsOf(const etcdserverpb::MemberAddRequest&) { return {.who = Needs::Who::kRoot}; }
inline Needs NeedsOf(const etcdserverpb::MemberRemoveRequest&) { return {.who = Needs::Who::kRoot}; }
inline Needs NeedsOf(const etcdserverpb::MemberUpdateRequest&) { return {.who = Needs::Who::kRoot}; }
inline Needs NeedsOf(const etcdserverpb::MemberPromoteRequest&) { return {.who = Needs::Who::kRoot}; }
inline Needs NeedsOf(const etcdserverpb::DefragmentRequest&) { return {.who = Needs::Who::kRoot}; }
inline Needs NeedsOf(const etcdserverpb::MoveLeaderRequest&) { return {.who = Needs::Who::kRoot}; }
inline Needs NeedsOf(const api::ResizeRequest&) { return {.who = Needs::Who::kRoot}; }
inline Needs NeedsOf(const api::MemberReplaceRequest&) { return {.who = Needs::Who::kRoot}; }
inline Needs NeedsOf(const api::ScrubRequest&) { return {.who = Needs::Who::kRoot}; }
inline Needs NeedsOf(const etcdserverpb::HashRequest&) {
  return {.who = Needs::Who::kRoot, .kind = Needs::Kind::kRead};
}
inline Needs NeedsOf(const etcdserverpb::HashKVRequest&) {
  return {.who = Needs::Who::kRoot, .kind = Needs::Kind::kRead};
}
inline Needs NeedsOf(const etcdserverpb::SnapshotRequest&) {
  return {.who = Needs::Who::kRoot, .kind = Needs::Kind::kExport};
}
inline Needs NeedsOf(const etcdserverpb::DowngradeRequest&) {
  return {.who = Needs::Who::kRoot, .kind = Needs::Kind::kExport};
}
inline Needs NeedsOf(const grpc::health::v1::HealthCheckRequest&) {
  return {.who = Needs::Who::kAnybody, .kind = Needs::Kind::kRead};
}
inline Needs NeedsOf(const grpc::health::v1::HealthListRequest&) {
  return {.who = Needs::Who::kAnybody, .kind = Needs::Kind::kRead};
}

// --- Namespaces. Changes name the prefix for the audit log.

Needs NeedsOf(const api::NamespaceSetRequest& request);
Needs NeedsOf(const api::NamespaceRemoveRequest& request);
// Any user may list namespaces. The answer includes only those that the user may see.
inline Needs NeedsOf(const api::NamespaceListRequest&) {
  return {.who = Needs::Who::kAnyUser, .kind = Needs::Kind::kRead};
}

// --- Migration and history.

inline Needs NeedsOf(const api::MigrationStepRequest&) { return {.who = Needs::Who::kRoot}; }
inline Needs NeedsOf(const api::ImportRequest&) { return {.who = Needs::Who::kRoot}; }
inline Needs NeedsOf(const api::MigrationStatusRequest&) {
  return {.who = Needs::Who::kRoot, .kind = Needs::Kind::kRead};
}
inline Needs NeedsOf(const api::RevisionAtRequest&) {
  return {.who = Needs::Who::kAnyUser, .kind = Needs::Kind::kRead};
}

// --- Users and roles.

inline Needs NeedsOf(const etcdserverpb::AuthStatusRequest&) {
  return {.who = Needs::Who::kAnybody, .kind = Needs::Kind::kRead};
}
inline Needs NeedsOf(const etcdserverpb::AuthenticateRequest& request) {
  return {.who = Needs::Who::kAnybody, .user = request.name()};
}
inline Needs NeedsOf(const etcdserverpb::AuthUserGetRequest& request) {
  return {.who = Needs::Who::kNamedUser, .kind = Needs::Kind::kRead, .user = request.name()};
}
inline Needs NeedsOf(const etcdserverpb::AuthRoleGetRequest& request) {
  return {.who = Needs::Who::kRoleHolder, .kind = Needs::Kind::kRead, .role = request.role()};
}
inline Needs NeedsOf(const etcdserverpb::AuthUserListRequest&) {
  return {.who = Needs::Who::kRoot, .kind = Needs::Kind::kRead};
}
inline Needs NeedsOf(const etcdserverpb::AuthRoleListRequest&) {
  return {.who = Needs::Who::kRoot, .kind = Needs::Kind::kRead};
}
inline Needs NeedsOf(const etcdserverpb::AuthEnableRequest&) { return {.who = Needs::Who::kRoot}; }
inline Needs NeedsOf(const etcdserverpb::AuthDisableRequest&) { return {.who = Needs::Who::kRoot}; }
inline Needs NeedsOf(const etcdserverpb::AuthUserAddRequest& request) {
  return {.who = Needs::Who::kRoot, .user = request.name()};
}
inline Needs NeedsOf(const etcdserverpb::AuthUserDeleteRequest& request) {
  return {.who = Needs::Who::kRoot, .user = request.name()};
}
inline Needs NeedsOf(const etcdserverpb::AuthUserChangePasswordRequest& request) {
  return {.who = Needs::Who::kRoot, .user = request.name()};
}
inline Needs NeedsOf(const etcdserverpb::AuthUserGrantRoleRequest& request) {
  return {.who = Needs::Who::kRoot, .user = request.user(), .role = request.role()};
}
inline Needs NeedsOf(const etcdserverpb::AuthUserRevokeRoleRequest& request) {
  return {.who = Needs::Who::kRoot, .user = request.name(), .role = request.role()};
}
inline Needs NeedsOf(const etcdserverpb::AuthRoleAddRequest& request) {
  return {.who = Needs::Who::kRoot, .role = request.name()};
}
inline Needs NeedsOf(const etcdserverpb::AuthRoleDeleteRequest& request) {
  return {.who = Needs::Who::kRoot, .role = request.role()};
}
inline Needs NeedsOf(const api::TokenListRequest&) { return {.who = Needs::Who::kRoot, .kind = Needs::Kind::kRead}; }
inline Needs NeedsOf(const api::TokenChangeRequest& request) {
  return {.who = Needs::Who::kRoot, .user = request.token().user()};
}
// These two include the permission's key range, only so that the audit log records it.
Needs NeedsOf(const etcdserverpb::AuthRoleGrantPermissionRequest& request);
Needs NeedsOf(const etcdserverpb::AuthRoleRevokePermissionRequest& request);

// --- Which members answer this request.

inline CallClass ClassOf(const google::protobuf::MessageLite&) { return CallClass::kOrdinary; }
inline CallClass ClassOf(const etcdserverpb::StatusRequest&) { return CallClass::kLearnersToo; }
inline CallClass ClassOf(const api::UpgradeStatusRequest&) { return CallClass::kLearnersToo; }
inline CallClass ClassOf(const etcdserverpb::SnapshotRequest&) { return CallClass::kLearnersToo; }
// Watch and keep-alive messages pass on any member, because their stream was checked when it opened.
inline CallClass ClassOf(const etcdserverpb::WatchRequest&) { return CallClass::kLearnersToo; }
inline CallClass ClassOf(const etcdserverpb::LeaseKeepAliveRequest&) { return CallClass::kLearnersToo; }
inline CallClass ClassOf(const api::ScrubRequest&) { return CallClass::kLearnersToo; }
inline CallClass ClassOf(const etcdserverpb::RangeRequest& request) {
  return request.serializable() ? CallClass::kLearnersToo : CallClass::kOrdinary;
}

// Returns whether the request is about the current keys or leases, which etcd has until a migration's cut-over.
inline bool UsesLiveData(const google::protobuf::MessageLite&, const Needs& needs) {
  // A watch is refused with its stream, which clients open again.
  return (needs.who == Needs::Who::kKeyUser && !needs.creates_watch) || !needs.leases.empty() || needs.reads_all_leases;
}
inline bool UsesLiveData(const etcdserverpb::LeaseTimeToLiveRequest&, const Needs&) { return true; }
// A serializable read of a given revision lets an operator compare the copy with etcd.
inline bool UsesLiveData(const etcdserverpb::RangeRequest& request, const Needs&) {
  return !request.serializable() || request.revision() <= 0;
}

// Checks for the kinds of malformed request that etcd's protocol reports ahead of missing rights.
inline absl::Status CheckForm(const google::protobuf::MessageLite&, const Limits&) { return absl::OkStatus(); }
inline absl::Status CheckForm(const etcdserverpb::RangeRequest& request, const Limits&) { return CheckRange(request); }
inline absl::Status CheckForm(const etcdserverpb::PutRequest& request, const Limits&) { return CheckPut(request); }
inline absl::Status CheckForm(const etcdserverpb::DeleteRangeRequest& request, const Limits&) {
  return CheckDeleteRange(request);
}
inline absl::Status CheckForm(const etcdserverpb::TxnRequest& request, const Limits& limits) {
  return CheckTxn(request, limits.txn_ops_max);
}

}  // namespace keel::server
