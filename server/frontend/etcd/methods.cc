#include "server/frontend/etcd/methods.h"

#include <algorithm>
#include "server/frontend/etcd/rpc_call.h"
#include "server/frontend/etcd/stream_handler.h"

namespace keel::server {

std::span<const EtcdMethod> EtcdMethods() {
  using enum EtcdMethod::Shape;
  constexpr bool kHidesCodes = true;
  constexpr const char* kKv = "etcdserverpb.KV";
  constexpr const char* kWatch = "etcdserverpb.Watch";
  constexpr const char* kLease = "etcdserverpb.Lease";
  constexpr const char* kCluster = "etcdserverpb.Cluster";
  constexpr const char* kMaintenance = "etcdserverpb.Maintenance";
  constexpr const char* kAuth = "etcdserverpb.Auth";
  constexpr const char* kLock = "v3lockpb.Lock";
  constexpr const char* kElection = "v3electionpb.Election";
  constexpr const char* kLocks = "keel.api.Locks";
  constexpr const char* kHealth = "grpc.health.v1.Health";
  constexpr const char* kKeelCluster = "keel.api.Cluster";
  constexpr const char* kNamespaces = "keel.api.Namespaces";
  constexpr const char* kMigration = "keel.api.Migration";
  constexpr const char* kHistory = "keel.api.History";
  constexpr const char* kTokens = "keel.api.Tokens";
  constexpr const char* kImports = "keel.api.Imports";
  constexpr const char* kObjects = "keel.api.Objects";
  // clang-format off
  static constexpr EtcdMethod kMethods[] = {
    {{kKv, "Range"}, kUnary, "kv/range", ServeUnary<pb::RangeRequest, WireReply>},
    {{kKv, "Put"}, kUnary, "kv/put", ServeUnary<pb::PutRequest, pb::PutResponse>},
    {{kKv, "DeleteRange"}, kUnary, "kv/deleterange", ServeUnary<pb::DeleteRangeRequest, pb::DeleteRangeResponse>},
    {{kKv, "Txn"}, kUnary, "kv/txn", ServeUnary<pb::TxnRequest, TxnReply>},
    {{kKv, "Compact"}, kPatient, "kv/compaction", ServeUnary<pb::CompactionRequest, pb::CompactionResponse>},
    {{kKv, "RangeStream"}, kServerStream, "", ServePieces<pb::RangeRequest>},

    {{kWatch, "Watch"}, kBidiStream, "watch", ServeWatch},

    {{kLease, "LeaseGrant"}, kUnary, "lease/grant", ServeUnary<pb::LeaseGrantRequest, pb::LeaseGrantResponse>},
    {{kLease, "LeaseRevoke"}, kUnary, "lease/revoke kv/lease/revoke",
     ServeUnary<pb::LeaseRevokeRequest, pb::LeaseRevokeResponse>},
    {{kLease, "LeaseKeepAlive"}, kBidiStream, "lease/keepalive", ServeKeepAlive},
    {{kLease, "LeaseTimeToLive"}, kUnary, "lease/timetolive kv/lease/timetolive",
     ServeUnary<pb::LeaseTimeToLiveRequest, pb::LeaseTimeToLiveResponse>},
    {{kLease, "LeaseLeases"}, kUnary, "lease/leases kv/lease/leases",
     ServeUnary<pb::LeaseLeasesRequest, pb::LeaseLeasesResponse>},

    {{kCluster, "MemberAdd"}, kPatient, "cluster/member/add", ServeUnary<pb::MemberAddRequest, pb::MemberAddResponse>},
    {{kCluster, "MemberRemove"}, kPatient, "cluster/member/remove",
     ServeUnary<pb::MemberRemoveRequest, pb::MemberRemoveResponse>},
    {{kCluster, "MemberUpdate"}, kPatient, "cluster/member/update",
     ServeUnary<pb::MemberUpdateRequest, pb::MemberUpdateResponse>},
    {{kCluster, "MemberList"}, kUnary, "cluster/member/list",
     ServeUnary<pb::MemberListRequest, pb::MemberListResponse>},
    {{kCluster, "MemberPromote"}, kPatient, "cluster/member/promote",
     ServeUnary<pb::MemberPromoteRequest, pb::MemberPromoteResponse>},

    {{kMaintenance, "Alarm"}, kUnary, "maintenance/alarm", ServeUnary<pb::AlarmRequest, pb::AlarmResponse>},
    {{kMaintenance, "Status"}, kUnary, "maintenance/status", ServeUnary<pb::StatusRequest, pb::StatusResponse>},
    {{kMaintenance, "Defragment"}, kUnary, "maintenance/defragment",
     ServeUnary<pb::DefragmentRequest, pb::DefragmentResponse>},
    {{kMaintenance, "Hash"}, kPatient, "maintenance/hash", ServeUnary<pb::HashRequest, pb::HashResponse>},
    {{kMaintenance, "HashKV"}, kPatient, "maintenance/hashkv", ServeUnary<pb::HashKVRequest, pb::HashKVResponse>},
    {{kMaintenance, "Snapshot"}, kServerStream, "maintenance/snapshot",
     ServePieces<pb::SnapshotRequest, CallClass::kLearnersToo, SnapshotSource>},
    {{kMaintenance, "MoveLeader"}, kUnary, "maintenance/transfer-leadership",
     ServeUnary<pb::MoveLeaderRequest, pb::MoveLeaderResponse>},
    {{kMaintenance, "Downgrade"}, kUnary, "maintenance/downgrade",
     ServeUnary<pb::DowngradeRequest, pb::DowngradeResponse>},

    {{kAuth, "AuthEnable"}, kUnary, "auth/enable", ServeUnary<pb::AuthEnableRequest, pb::AuthEnableResponse>},
    {{kAuth, "AuthDisable"}, kUnary, "auth/disable", ServeUnary<pb::AuthDisableRequest, pb::AuthDisableResponse>},
    {{kAuth, "AuthStatus"}, kUnary, "auth/status", ServeUnary<pb::AuthStatusRequest, pb::AuthStatusResponse>},
    {{kAuth, "Authenticate"}, kUnary, "auth/authenticate",
     ServeUnary<pb::AuthenticateRequest, pb::AuthenticateResponse>},
    {{kAuth, "UserAdd"}, kUnary, "auth/user/add", ServeUnary<pb::AuthUserAddRequest, pb::AuthUserAddResponse>},
    {{kAuth, "UserGet"}, kUnary, "auth/user/get", ServeUnary<pb::AuthUserGetRequest, pb::AuthUserGetResponse>},
    {{kAuth, "UserList"}, kUnary, "auth/user/list", ServeUnary<pb::AuthUserListRequest, pb::AuthUserListResponse>},
    {{kAuth, "UserDelete"}, kUnary, "auth/user/delete",
     ServeUnary<pb::AuthUserDeleteRequest, pb::AuthUserDeleteResponse>},
    {{kAuth, "UserChangePassword"}, kUnary, "auth/user/changepw",
     ServeUnary<pb::AuthUserChangePasswordRequest, pb::AuthUserChangePasswordResponse>},
    {{kAuth, "UserGrantRole"}, kUnary, "auth/user/grant",
     ServeUnary<pb::AuthUserGrantRoleRequest, pb::AuthUserGrantRoleResponse>},
    {{kAuth, "UserRevokeRole"}, kUnary, "auth/user/revoke",
     ServeUnary<pb::AuthUserRevokeRoleRequest, pb::AuthUserRevokeRoleResponse>},
    {{kAuth, "RoleAdd"}, kUnary, "auth/role/add", ServeUnary<pb::AuthRoleAddRequest, pb::AuthRoleAddResponse>},
    {{kAuth, "RoleGet"}, kUnary, "auth/role/get", ServeUnary<pb::AuthRoleGetRequest, pb::AuthRoleGetResponse>},
    {{kAuth, "RoleList"}, kUnary, "auth/role/list", ServeUnary<pb::AuthRoleListRequest, pb::AuthRoleListResponse>},
    {{kAuth, "RoleDelete"}, kUnary, "auth/role/delete",
     ServeUnary<pb::AuthRoleDeleteRequest, pb::AuthRoleDeleteResponse>},
    {{kAuth, "RoleGrantPermission"}, kUnary, "auth/role/grant",
     ServeUnary<pb::AuthRoleGrantPermissionRequest, pb::AuthRoleGrantPermissionResponse>},
    {{kAuth, "RoleRevokePermission"}, kUnary, "auth/role/revoke",
     ServeUnary<pb::AuthRoleRevokePermissionRequest, pb::AuthRoleRevokePermissionResponse>},

    {{kLock, "Lock", kHidesCodes}, kWaiting, "lock/lock", ServeUnary<v3lockpb::LockRequest, v3lockpb::LockResponse>},
    {{kLock, "Unlock", kHidesCodes}, kUnary, "lock/unlock",
     ServeUnary<v3lockpb::UnlockRequest, v3lockpb::UnlockResponse>},

    {{kElection, "Campaign", kHidesCodes}, kWaiting, "election/campaign",
     ServeUnary<v3electionpb::CampaignRequest, v3electionpb::CampaignResponse>},
    {{kElection, "Proclaim", kHidesCodes}, kUnary, "election/proclaim",
     ServeUnary<v3electionpb::ProclaimRequest, v3electionpb::ProclaimResponse>},
    {{kElection, "Leader", kHidesCodes}, kUnary, "election/leader",
     ServeUnary<v3electionpb::LeaderRequest, v3electionpb::LeaderResponse>},
    {{kElection, "Observe", kHidesCodes}, kServerStream, "election/observe",
     ServePieces<v3electionpb::LeaderRequest, CallClass::kStream>},
    {{kElection, "Resign", kHidesCodes}, kUnary, "election/resign",
     ServeUnary<v3electionpb::ResignRequest, v3electionpb::ResignResponse>},

    {{kHealth, "Check"}, kUnary, "", ServeUnary<healthpb::HealthCheckRequest, healthpb::HealthCheckResponse>},
    {{kHealth, "List"}, kUnary, "", ServeUnary<healthpb::HealthListRequest, healthpb::HealthListResponse>},
    {{kHealth, "Watch"}, kServerStream, "", ServePieces<healthpb::HealthCheckRequest>},

    {{kKeelCluster, "MemberReplace"}, kPatient, "keel/member/replace",
     ServeUnary<api::MemberReplaceRequest, api::MemberReplaceResponse>},
    {{kKeelCluster, "ObserverAdd"}, kPatient, "keel/observer/add", ServeUnary<pb::MemberAddRequest, ObserverAddReply>},
    {{kKeelCluster, "Resize"}, kUnary, "keel/cluster/resize", ServeUnary<api::ResizeRequest, api::ResizeResponse>},
    {{kKeelCluster, "UpgradeStatus"}, kUnary, "keel/upgrade/status",
     ServeUnary<api::UpgradeStatusRequest, api::UpgradeStatusResponse>},
    {{kKeelCluster, "Scrub"}, kWaiting, "keel/scrub", ServeUnary<api::ScrubRequest, api::ScrubResponse>},

    {{kLocks, "LockList"}, kUnary, "keel/lock/list", ServeUnary<api::LockListRequest, api::LockListResponse>},
    {{kLocks, "LockBreak"}, kUnary, "keel/lock/break", ServeUnary<api::LockBreakRequest, api::LockBreakResponse>},

    {{kNamespaces, "NamespaceSet"}, kUnary, "keel/namespace/set",
     ServeUnary<api::NamespaceSetRequest, api::NamespaceSetResponse>},
    {{kNamespaces, "NamespaceRemove"}, kUnary, "keel/namespace/remove",
     ServeUnary<api::NamespaceRemoveRequest, api::NamespaceRemoveResponse>},
    {{kNamespaces, "NamespaceList"}, kUnary, "keel/namespace/list",
     ServeUnary<api::NamespaceListRequest, api::NamespaceListResponse>},

    {{kMigration, "MigrationStep"}, kUnary, "keel/migration/step",
     ServeUnary<api::MigrationStepRequest, api::MigrationResponse>},
    {{kMigration, "MigrationStatus"}, kUnary, "keel/migration/status",
     ServeUnary<api::MigrationStatusRequest, api::MigrationResponse>},

    {{kHistory, "RevisionAt"}, kUnary, "keel/history/revision",
     ServeUnary<api::RevisionAtRequest, api::RevisionAtResponse>},

    {{kObjects, "ObjectList"}, kUnary, "keel/object/list", ServeUnary<api::ObjectListRequest, api::ObjectListResponse>},
    {{kObjects, "ObjectWrite"}, kUnary, "keel/object/write",
     ServeUnary<api::ObjectWriteRequest, api::ObjectWriteResponse>},
    {{kObjects, "Drain"}, kUnary, "keel/drain", ServeUnary<api::DrainRequest, api::DrainResponse>},
    {{kObjects, "Undo"}, kWaiting, "keel/undo", ServeUnary<api::UndoRequest, api::UndoResponse>},

    {{kTokens, "TokenChange"}, kUnary, "keel/token/change", ServeUnary<api::TokenChangeRequest, api::TokenResponse>},
    {{kTokens, "TokenList"}, kUnary, "keel/token/list", ServeUnary<api::TokenListRequest, api::TokenResponse>},

    {{kImports, "Import"}, kUnary, "keel/import", ServeUnary<api::ImportRequest, api::ImportResponse>},
  };
  // clang-format on
  return kMethods;
}

bool WaitsByDesign(std::string_view service, std::string_view method) {
  return std::ranges::any_of(EtcdMethods(), [&](const EtcdMethod& row) {
    return row.shape == EtcdMethod::Shape::kWaiting && row.name.service == service && row.name.method == method;
  });
}

}  // namespace keel::server
