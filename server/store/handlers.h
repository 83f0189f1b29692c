#pragma once

// The requests that Store::Execute() takes, each with its response. docs/protocol.md says what they mean, and handlers/
// has the definitions. Only the store can call them, since nobody else has its StoreParts.

#include <functional>
#include <memory>
#include <string>
#include <vector>
#include "base/errors.h"
#include "server/cluster/versions/cluster_version.h"
#include "server/store/caller.h"
#include "server/store/read/wire_reply.h"
#include "server/store/rights/access_rules.h"

namespace keel::server {

class CheckedWatch;
struct StoreParts;

namespace pb = etcdserverpb;
namespace healthpb = grpc::health::v1;

// A response that is read piece by piece, so that a slow client holds only one piece in memory. The request must
// outlive the source.
struct PieceSource {
  struct Piece {
    Payload message;
    bool last = false;
  };
  using PieceDone = absl::AnyInvocable<void(absl::StatusOr<Piece>)>;

  // Makes the next piece. Call it again only after `done`, which may come on any thread.
  std::function<void(PieceDone done)> next;
};

enum class SnapshotFormat {
  kKeel,  // Keel's own format, which a leader sends to followers (storage/README.md).
  kEtcd,  // etcd's database file (storage/export/README.md).
};

struct SnapshotSource : PieceSource {
  SnapshotFormat format = SnapshotFormat::kEtcd;  // The caller sets it.
};

struct TxnReply {
  pb::TxnResponse response;
  std::shared_ptr<ReplyShare> share;  // Reserves memory for the response. Null unless the transaction is read-only.
};

// Passing this reply type with a MemberAddRequest adds the member as an observer.
struct ObserverAddReply {
  pb::MemberAddResponse response;
};

// --- kv_handlers.cc

void Handle(const StoreParts&, const Caller&, const pb::RangeRequest&, WireReply*, Done);
void Handle(const StoreParts&, const Caller&, const pb::RangeRequest&, PieceSource*, Done);
void Handle(const StoreParts&, const Caller&, const pb::PutRequest&, pb::PutResponse*, Done);
void Handle(const StoreParts&, const Caller&, const pb::DeleteRangeRequest&, pb::DeleteRangeResponse*, Done);
void Handle(const StoreParts&, const Caller&, const pb::TxnRequest&, TxnReply*, Done);
// Implements Store::View().
enum class Consistency { kLinearizable, kSerializable };
using ViewAttempt = std::function<absl::Status(const storage::ReadView&, const std::shared_ptr<ReplyShare>&)>;
void ReadInView(const StoreParts&, const Caller&, Consistency, ViewAttempt, Done);
// A physical compaction is limited by the client's deadline, not by the server's request timeout.
void Handle(const StoreParts&, const Caller&, const pb::CompactionRequest&, pb::CompactionResponse*, Done);

// --- ../checked_watch.cc

void Handle(const StoreParts&, const Caller&, const pb::WatchRequest&, CheckedWatch*, Done);

// --- lease_handlers.cc

void Handle(const StoreParts&, const Caller&, const pb::LeaseGrantRequest&, pb::LeaseGrantResponse*, Done);
void Handle(const StoreParts&, const Caller&, const pb::LeaseRevokeRequest&, pb::LeaseRevokeResponse*, Done);
void Handle(const StoreParts&, const Caller&, const pb::LeaseTimeToLiveRequest&, pb::LeaseTimeToLiveResponse*, Done);
void Handle(const StoreParts&, const Caller&, const pb::LeaseLeasesRequest&, pb::LeaseLeasesResponse*, Done);
// Fills the header before renewing, so that its revision is never later than the lease's revocation.
void Handle(const StoreParts&, const Caller&, const pb::LeaseKeepAliveRequest&, pb::LeaseKeepAliveResponse*, Done);

// --- cluster_handlers.cc

void Handle(const StoreParts&, const Caller&, const pb::MemberListRequest&, pb::MemberListResponse*, Done);
void Handle(const StoreParts&, const Caller&, const pb::MemberAddRequest&, pb::MemberAddResponse*, Done);
void Handle(const StoreParts&, const Caller&, const pb::MemberRemoveRequest&, pb::MemberRemoveResponse*, Done);
void Handle(const StoreParts&, const Caller&, const pb::MemberUpdateRequest&, pb::MemberUpdateResponse*, Done);
void Handle(const StoreParts&, const Caller&, const pb::MemberPromoteRequest&, pb::MemberPromoteResponse*, Done);
void Handle(const StoreParts&, const Caller&, const pb::MemberAddRequest&, ObserverAddReply*, Done);
void Handle(const StoreParts&, const Caller&, const api::MemberReplaceRequest&, api::MemberReplaceResponse*, Done);

// --- upgrade_handlers.cc

void Handle(const StoreParts&, const Caller&, const api::ResizeRequest&, api::ResizeResponse*, Done);
void Handle(const StoreParts&, const Caller&, const api::UpgradeStatusRequest&, api::UpgradeStatusResponse*, Done);
// The downgrade target is a Keel version. For compatibility, VALIDATE also accepts etcd's previous minor version, but
// ENABLE refuses it.
void Handle(const StoreParts&, const Caller&, const pb::DowngradeRequest&, pb::DowngradeResponse*, Done);

// --- maintenance_handlers.cc

void Handle(const StoreParts&, const Caller&, const pb::AlarmRequest&, pb::AlarmResponse*, Done);
void Handle(const StoreParts&, const Caller&, const pb::StatusRequest&, pb::StatusResponse*, Done);
void Handle(const StoreParts&, const Caller&, const pb::DefragmentRequest&, pb::DefragmentResponse*, Done);
void Handle(const StoreParts&, const Caller&, const pb::HashRequest&, pb::HashResponse*, Done);
void Handle(const StoreParts&, const Caller&, const pb::HashKVRequest&, pb::HashKVResponse*, Done);
void Handle(const StoreParts&, const Caller&, const pb::MoveLeaderRequest&, pb::MoveLeaderResponse*, Done);
void Handle(const StoreParts&, const Caller&, const pb::SnapshotRequest&, SnapshotSource*, Done);
void Handle(const StoreParts&, const Caller&, const api::ScrubRequest&, api::ScrubResponse*, Done);
void Handle(const StoreParts&, const Caller&, const healthpb::HealthCheckRequest&, healthpb::HealthCheckResponse*,
            Done);
void Handle(const StoreParts&, const Caller&, const healthpb::HealthListRequest&, healthpb::HealthListResponse*, Done);
void Handle(const StoreParts&, const Caller&, const healthpb::HealthCheckRequest&, PieceSource*, Done);
// Fills in the answer to Status as of now.
void FillStatus(const Member& member, pb::StatusResponse* response);

// --- namespace_handlers.cc

void Handle(const StoreParts&, const Caller&, const api::NamespaceSetRequest&, api::NamespaceSetResponse*, Done);
void Handle(const StoreParts&, const Caller&, const api::NamespaceRemoveRequest&, api::NamespaceRemoveResponse*, Done);
void Handle(const StoreParts&, const Caller&, const api::NamespaceListRequest&, api::NamespaceListResponse*, Done);
std::vector<api::NamespaceStatus> NamespaceStatuses(const StoreParts& parts);

// --- migration_handlers.cc

void Handle(const StoreParts&, const Caller&, const api::MigrationStepRequest&, api::MigrationResponse*, Done);
void Handle(const StoreParts&, const Caller&, const api::MigrationStatusRequest&, api::MigrationResponse*, Done);

// --- family_handlers.cc

// How one of the operations that a request holds has ended. Its keys are the next `keys` of the request's.
struct AuditPart {
  size_t keys = 0;
  absl::Status outcome = {};
};
// A request of a command family (apply/command_family.h).
struct FamilyRequest {
  Needs needs;  // The rights that can be named without the state. The family checks all of them at apply.
  command::FamilyCommand command;
  bool grants_lease = false;
  VersionedFeature feature = kOtherProtocols;  // The request is refused until the cluster version has it.
  absl::Status refusal = {};    // If this is an error, the request gets it after its checks, and is not proposed.
  bool audits_changes = false;  // The audit log names the keys that have changed, because `needs` cannot.
  // Finds in the reply what has failed, for the audit log. It returns nothing if all has succeeded.
  std::function<std::vector<AuditPart>(const std::string& reply)> audit_parts = nullptr;
};
struct FamilyReply {
  std::string bytes;
  int64_t revision = 0;
  std::vector<std::string> changed_keys = {};  // Only with `audits_changes`, and at most FamilyOutcome::kKeysMax.
};
void Handle(const StoreParts&, const Caller&, const FamilyRequest&, FamilyReply*, Done);
void Handle(const StoreParts&, const Caller&, const api::ImportRequest&, api::ImportResponse*, Done);

// --- history_handlers.cc

void Handle(const StoreParts&, const Caller&, const api::RevisionAtRequest&, api::RevisionAtResponse*, Done);

// --- auth_handlers.cc

void Handle(const StoreParts&, const Caller&, const pb::AuthenticateRequest&, pb::AuthenticateResponse*, Done);
void Handle(const StoreParts&, const Caller&, const pb::AuthStatusRequest&, pb::AuthStatusResponse*, Done);
void Handle(const StoreParts&, const Caller&, const pb::AuthUserGetRequest&, pb::AuthUserGetResponse*, Done);
void Handle(const StoreParts&, const Caller&, const pb::AuthUserListRequest&, pb::AuthUserListResponse*, Done);
void Handle(const StoreParts&, const Caller&, const pb::AuthRoleGetRequest&, pb::AuthRoleGetResponse*, Done);
void Handle(const StoreParts&, const Caller&, const pb::AuthRoleListRequest&, pb::AuthRoleListResponse*, Done);
void Handle(const StoreParts&, const Caller&, const api::TokenListRequest&, api::TokenResponse*, Done);
void Handle(const StoreParts&, const Caller&, const api::TokenChangeRequest&, api::TokenResponse*, Done);

constexpr auto OperationOf(const pb::AuthEnableRequest&) { return auth::Change::ENABLE; }
constexpr auto OperationOf(const pb::AuthDisableRequest&) { return auth::Change::DISABLE; }
constexpr auto OperationOf(const pb::AuthUserAddRequest&) { return auth::Change::ADD_USER; }
constexpr auto OperationOf(const pb::AuthUserDeleteRequest&) { return auth::Change::DELETE_USER; }
constexpr auto OperationOf(const pb::AuthUserChangePasswordRequest&) { return auth::Change::CHANGE_PASSWORD; }
constexpr auto OperationOf(const pb::AuthUserGrantRoleRequest&) { return auth::Change::GRANT_ROLE; }
constexpr auto OperationOf(const pb::AuthUserRevokeRoleRequest&) { return auth::Change::REVOKE_ROLE; }
constexpr auto OperationOf(const pb::AuthRoleAddRequest&) { return auth::Change::ADD_ROLE; }
constexpr auto OperationOf(const pb::AuthRoleDeleteRequest&) { return auth::Change::DELETE_ROLE; }
constexpr auto OperationOf(const pb::AuthRoleGrantPermissionRequest&) { return auth::Change::GRANT_PERMISSION; }
constexpr auto OperationOf(const pb::AuthRoleRevokePermissionRequest&) { return auth::Change::REVOKE_PERMISSION; }

// Adds the hash of `password`, if not null, to `change`, and proposes the change.
void ChangeAuth(const StoreParts& parts, const Caller& caller, auth::Change change, const std::string* password,
                pb::ResponseHeader* header, Done done);

template <typename Request>
concept CarriesPassword = requires(Request request) { request.mutable_password(); };

// Handles the auth requests for which OperationOf() is defined above.
template <typename Request, typename Response>
auto Handle(const StoreParts& parts, const Caller& caller, const Request& request, Response* response, Done done)
    -> std::void_t<decltype(OperationOf(request))> {
  const Needs about = NeedsOf(request);
  auth::Change change;
  change.set_operation(OperationOf(request));
  change.set_user(std::string(about.user));
  change.set_role(std::string(about.role));
  const std::string* password = nullptr;
  if constexpr (CarriesPassword<Request>) {
    // Refuses a request with only a hashed password. Ignoring the hash would give the user an empty password.
    if (request.password().empty() && !request.hashedpassword().empty()) return done(errors::kInvalidAuthManagement());
    password = &request.password();
  }
  if constexpr (std::is_same_v<Request, pb::AuthUserAddRequest>) {
    if (request.options().no_password()) password = nullptr;
  } else if constexpr (std::is_same_v<Request, pb::AuthRoleGrantPermissionRequest>) {
    if (request.has_perm()) *change.mutable_permission() = request.perm();
    change.DiscardUnknownFields();
  } else if constexpr (std::is_same_v<Request, pb::AuthRoleRevokePermissionRequest>) {
    change.mutable_permission()->set_key(request.key());
    change.mutable_permission()->set_range_end(request.range_end());
  }
  ChangeAuth(parts, caller, std::move(change), password, response->mutable_header(), std::move(done));
}

}  // namespace keel::server
