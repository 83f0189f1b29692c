#include "server/store/handlers/auth_handlers.h"

#include <utility>

#include "base/status_macros.h"
#include "server/frontend/etcd/rpc_call.h"
#include "server/recipes/lock/ownership_queue.h"
#include "server/store/rights/auth_errors.h"

namespace keel::server {
namespace {

namespace pb = etcdserverpb;
using storage::AuthBook;

// A user's name travels in each of the user's tokens and writes.
constexpr size_t kNameBytesMax = 1024;

constexpr RpcName AuthRpc(const char* method) { return {"etcdserverpb.Auth", method}; }

template <typename Request>
auth::Change ChangeOf(const Request& request, auth::Change::Operation operation) {
  const Needs about = NeedsOf(request);
  auth::Change change;
  change.set_operation(operation);
  change.set_user(std::string(about.user));
  change.set_role(std::string(about.role));
  if constexpr (std::is_same_v<Request, pb::AuthRoleGrantPermissionRequest>) {
    if (request.has_perm()) *change.mutable_permission() = request.perm();
    change.DiscardUnknownFields();
  } else if constexpr (std::is_same_v<Request, pb::AuthRoleRevokePermissionRequest>) {
    change.mutable_permission()->set_key(request.key());
    change.mutable_permission()->set_range_end(request.range_end());
  }
  return change;
}

const std::string* NewPasswordOf(const google::protobuf::MessageLite&) { return nullptr; }
const std::string* NewPasswordOf(const pb::AuthUserChangePasswordRequest& request) { return &request.password(); }
const std::string* NewPasswordOf(const pb::AuthUserAddRequest& request) {
  return request.options().no_password() ? nullptr : &request.password();
}

absl::Status GetRole(const AuthBook& book, const pb::AuthRoleGetRequest& request, pb::AuthRoleGetResponse* response) {
  const authpb::Role* const role = book.FindRole(request.role());
  if (role == nullptr) return RoleNotFound();
  if (request.role() == storage::kRootName) {
    authpb::Permission* const everything = response->add_perm();
    everything->set_permtype(authpb::Permission::READWRITE);
    everything->set_range_end(std::string(1, '\0'));
  } else {
    *response->mutable_perm() = role->keypermission();
  }
  return absl::OkStatus();
}

}  // namespace

template <typename Request, typename Response, typename Read>
void AuthService::AddRead(RpcMethods* methods, const char* method, Read read) {
  AddUnary<Request, Response>(
      methods, base_, AuthRpc(method),
      [member = base_->member, read](const Call& call, const Request& request, Response* response, Done done) {
        AwaitReadable(*member, call, [=, &request, done = std::move(done)](absl::Status readable) mutable {
          if (!readable.ok()) return done(std::move(readable));
          member->FillHeader(member->store->current_revision().value(), response->mutable_header());
          done(read(*member->store->auth(), request, response));
        });
      });
}

template <typename Request, typename Response>
void AuthService::AddChange(RpcMethods* methods, const char* method, auth::Change::Operation operation) {
  AddUnary<Request, Response>(
      methods, base_, AuthRpc(method),
      [this, operation](const Call& call, const Request& request, Response* response, Done done) {
        if constexpr (CarriesPassword<Request>) {
          // Ignoring the hash would give the user an empty password.
          if (request.password().empty() && !request.hashedpassword().empty()) return done(InvalidAuthManagement());
        }
        Change(call, ChangeOf(request, operation), NewPasswordOf(request), response->mutable_header(), std::move(done));
      });
}

void AuthService::AddTo(RpcMethods* methods) {
  AddUnary<pb::AuthenticateRequest, pb::AuthenticateResponse>(
      methods, base_, AuthRpc("Authenticate"),
      [this](const Call& call, const auto& request, auto* response, Done done) {
        logins_.Authenticate(call, request, response, std::move(done));
      });
  AddReads(methods);
  AddChange<pb::AuthEnableRequest, pb::AuthEnableResponse>(methods, "AuthEnable", auth::Change::ENABLE);
  AddChange<pb::AuthDisableRequest, pb::AuthDisableResponse>(methods, "AuthDisable", auth::Change::DISABLE);
  AddChange<pb::AuthUserAddRequest, pb::AuthUserAddResponse>(methods, "UserAdd", auth::Change::ADD_USER);
  AddChange<pb::AuthUserDeleteRequest, pb::AuthUserDeleteResponse>(methods, "UserDelete", auth::Change::DELETE_USER);
  AddChange<pb::AuthUserChangePasswordRequest, pb::AuthUserChangePasswordResponse>(methods, "UserChangePassword",
                                                                                   auth::Change::CHANGE_PASSWORD);
  AddChange<pb::AuthUserGrantRoleRequest, pb::AuthUserGrantRoleResponse>(methods, "UserGrantRole",
                                                                         auth::Change::GRANT_ROLE);
  AddChange<pb::AuthUserRevokeRoleRequest, pb::AuthUserRevokeRoleResponse>(methods, "UserRevokeRole",
                                                                           auth::Change::REVOKE_ROLE);
  AddChange<pb::AuthRoleAddRequest, pb::AuthRoleAddResponse>(methods, "RoleAdd", auth::Change::ADD_ROLE);
  AddChange<pb::AuthRoleDeleteRequest, pb::AuthRoleDeleteResponse>(methods, "RoleDelete", auth::Change::DELETE_ROLE);
  AddChange<pb::AuthRoleGrantPermissionRequest, pb::AuthRoleGrantPermissionResponse>(methods, "RoleGrantPermission",
                                                                                     auth::Change::GRANT_PERMISSION);
  AddChange<pb::AuthRoleRevokePermissionRequest, pb::AuthRoleRevokePermissionResponse>(methods, "RoleRevokePermission",
                                                                                       auth::Change::REVOKE_PERMISSION);
}

void AuthService::AddReads(RpcMethods* methods) {
  AddRead<pb::AuthStatusRequest, pb::AuthStatusResponse>(methods, "AuthStatus",
                                                         [](const AuthBook& book, const auto&, auto* response) {
                                                           response->set_enabled(book.enabled());
                                                           response->set_authrevision(book.revision());
                                                           return absl::OkStatus();
                                                         });
  AddRead<pb::AuthUserGetRequest, pb::AuthUserGetResponse>(
      methods, "UserGet", [](const AuthBook& book, const auto& request, auto* response) {
        const authpb::User* const user = book.FindUser(request.name());
        if (user == nullptr) return UserNotFound();
        *response->mutable_roles() = user->roles();
        return absl::OkStatus();
      });
  AddRead<pb::AuthUserListRequest, pb::AuthUserListResponse>(methods, "UserList",
                                                             [](const AuthBook& book, const auto&, auto* response) {
                                                               for (std::string& name : book.UserNames())
                                                                 response->add_users(std::move(name));
                                                               return absl::OkStatus();
                                                             });
  AddRead<pb::AuthRoleGetRequest, pb::AuthRoleGetResponse>(methods, "RoleGet", &GetRole);
  AddRead<pb::AuthRoleListRequest, pb::AuthRoleListResponse>(methods, "RoleList",
                                                             [](const AuthBook& book, const auto&, auto* response) {
                                                               for (std::string& name : book.RoleNames())
                                                                 response->add_roles(std::move(name));
                                                               return absl::OkStatus();
                                                             });
}

void AuthService::Change(const Call& call, auth::Change change, const std::string* password, pb::ResponseHeader* header,
                         Done done) {
  changes_.Run([this, call, change = std::move(change), password, header, done = std::move(done)]() mutable {
    if (absl::Status status = Prepare(call, password, &change); !status.ok()) return done(std::move(status));
    command::Command command = CommandOf(call.caller());
    *command.mutable_auth() = std::move(change);
    base_->member->proposer->Submit(
        std::move(command), call.deadline,
        [member = base_->member, header, done = std::move(done)](const absl::StatusOr<ApplyResult>& result) mutable {
          if (!result.ok()) return done(result.status());
          member->FillHeader(result->revision, header);
          done(result->status);
        });
  });
}

absl::Status AuthService::Prepare(const Call& call, const std::string* password, auth::Change* change) const {
  if (IsTooLate(*base_, call)) return ReadError(absl::DeadlineExceededError(""), call);
  const bool adds = change->operation() == auth::Change::ADD_USER || change->operation() == auth::Change::ADD_ROLE;
  if (adds && change->user().size() + change->role().size() > kNameBytesMax) {
    return absl::InvalidArgumentError("etcdserver: request is too large");
  }
  if (!base_->member->store->auth()->in_use()) KEEL_RETURN_IF_ERROR(options_.check_members());
  if (password == nullptr) return absl::OkStatus();
  KEEL_ASSIGN_OR_RETURN(*change->mutable_password_hash(), HashPassword(*password, options_.bcrypt_cost));
  return absl::OkStatus();
}

}  // namespace keel::server
