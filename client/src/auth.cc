#include "keel/auth.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "base/utf8.h"
#include "client/src/convert.h"
#include "client/src/unary_call.h"

namespace keel {
namespace {

using AuthStub = etcdserverpb::Auth::Stub;

template <typename Response, typename Message>
Response FromAuthProto(const Message& in) {
  Response out{.header = client::FromProto(in.header())};
  if constexpr (requires { in.token(); }) out.token = in.token();
  if constexpr (requires { in.users(); }) out.names.assign(in.users().begin(), in.users().end());
  if constexpr (requires { in.roles(); }) out.names.assign(in.roles().begin(), in.roles().end());
  if constexpr (requires { in.enabled(); }) {
    out.enabled = in.enabled();
    out.auth_revision = in.authrevision();
  }
  if constexpr (requires { in.perm(); }) {
    for (const authpb::Permission& each : in.perm()) {
      out.permissions.push_back({static_cast<Permission::Type>(each.permtype()), each.key(), each.range_end()});
    }
  }
  return out;
}

// Refuses a request whose strings are not UTF-8. The server could not parse it, and would not say why.
absl::Status CheckTexts(const google::protobuf::Message& request) {
  std::vector<const google::protobuf::FieldDescriptor*> fields;
  request.GetReflection()->ListFields(request, &fields);
  for (const google::protobuf::FieldDescriptor* field : fields) {
    if (field->type() == google::protobuf::FieldDescriptor::TYPE_STRING &&
        !IsUtf8(request.GetReflection()->GetString(request, field))) {
      return absl::InvalidArgumentError(absl::StrCat("the ", field->name(), " is not valid UTF-8"));
    }
  }
  return absl::OkStatus();
}

template <auto kRpc, typename Response, typename Fill>
void CallAuth(client::Core& core, const client::CallTraits& traits, const CallOptions& options, Callback<Response> done,
              Fill fill) {
  client::StartCall<&client::Connection::auth, kRpc, Response>(
      core, traits, options,
      [&](auto* request) {
        fill(request);
        return CheckTexts(*request);
      },
      [](const auto& message) { return FromAuthProto<Response>(message); }, std::move(done));
}

}  // namespace

Permission Permission::OnPrefix(std::string_view prefix, Type type) {
  client::KeySpan span = *client::MakeSpan(prefix, "", /*prefix=*/true, /*from_key=*/false);
  return {type, std::move(span.key), std::move(span.range_end)};
}

void Auth::EnableAsync(const CallOptions& call, Callback<AuthResponse> done) {
  CallAuth<&AuthStub::AsyncAuthEnable>(core_, client::kWrite, call, std::move(done), [](auto*) {});
}

absl::StatusOr<AuthResponse> Auth::Enable(const CallOptions& call) {
  return client::Await<AuthResponse>([&](auto done) { EnableAsync(call, std::move(done)); });
}

void Auth::DisableAsync(const CallOptions& call, Callback<AuthResponse> done) {
  CallAuth<&AuthStub::AsyncAuthDisable>(core_, client::kWrite, call, std::move(done), [](auto*) {});
}

absl::StatusOr<AuthResponse> Auth::Disable(const CallOptions& call) {
  return client::Await<AuthResponse>([&](auto done) { DisableAsync(call, std::move(done)); });
}

void Auth::StatusAsync(const CallOptions& call, Callback<AuthStatusResponse> done) {
  CallAuth<&AuthStub::AsyncAuthStatus>(core_, client::kRead, call, std::move(done), [](auto*) {});
}

absl::StatusOr<AuthStatusResponse> Auth::Status(const CallOptions& call) {
  return client::Await<AuthStatusResponse>([&](auto done) { StatusAsync(call, std::move(done)); });
}

void Auth::AuthenticateAsync(std::string_view user, std::string_view password, const CallOptions& call,
                             Callback<AuthenticateResponse> done) {
  CallAuth<&AuthStub::AsyncAuthenticate>(core_, client::kLogin, call, std::move(done), [&](auto* r) {
    r->set_name(std::string(user));
    r->set_password(std::string(password));
  });
}

absl::StatusOr<AuthenticateResponse> Auth::Authenticate(std::string_view user, std::string_view password,
                                                        const CallOptions& call) {
  return client::Await<AuthenticateResponse>(
      [&](auto done) { AuthenticateAsync(user, password, call, std::move(done)); });
}

void Auth::AddUserAsync(std::string_view user, std::optional<std::string_view> password, const CallOptions& call,
                        Callback<AuthResponse> done) {
  CallAuth<&AuthStub::AsyncUserAdd>(core_, client::kWrite, call, std::move(done), [&](auto* r) {
    r->set_name(std::string(user));
    r->set_password(std::string(password.value_or("")));
    r->mutable_options()->set_no_password(!password.has_value());
  });
}

absl::StatusOr<AuthResponse> Auth::AddUser(std::string_view user, std::optional<std::string_view> password,
                                           const CallOptions& call) {
  return client::Await<AuthResponse>([&](auto done) { AddUserAsync(user, password, call, std::move(done)); });
}

void Auth::DeleteUserAsync(std::string_view user, const CallOptions& call, Callback<AuthResponse> done) {
  CallAuth<&AuthStub::AsyncUserDelete>(core_, client::kWrite, call, std::move(done),
                                       [&](auto* r) { r->set_name(std::string(user)); });
}

absl::StatusOr<AuthResponse> Auth::DeleteUser(std::string_view user, const CallOptions& call) {
  return client::Await<AuthResponse>([&](auto done) { DeleteUserAsync(user, call, std::move(done)); });
}

void Auth::ChangePasswordAsync(std::string_view user, std::string_view password, const CallOptions& call,
                               Callback<AuthResponse> done) {
  CallAuth<&AuthStub::AsyncUserChangePassword>(core_, client::kWrite, call, std::move(done), [&](auto* r) {
    r->set_name(std::string(user));
    r->set_password(std::string(password));
  });
}

absl::StatusOr<AuthResponse> Auth::ChangePassword(std::string_view user, std::string_view password,
                                                  const CallOptions& call) {
  return client::Await<AuthResponse>([&](auto done) { ChangePasswordAsync(user, password, call, std::move(done)); });
}

void Auth::GetUserAsync(std::string_view user, const CallOptions& call, Callback<NamesResponse> done) {
  CallAuth<&AuthStub::AsyncUserGet>(core_, client::kRead, call, std::move(done),
                                    [&](auto* r) { r->set_name(std::string(user)); });
}

absl::StatusOr<NamesResponse> Auth::GetUser(std::string_view user, const CallOptions& call) {
  return client::Await<NamesResponse>([&](auto done) { GetUserAsync(user, call, std::move(done)); });
}

void Auth::ListUsersAsync(const CallOptions& call, Callback<NamesResponse> done) {
  CallAuth<&AuthStub::AsyncUserList>(core_, client::kRead, call, std::move(done), [](auto*) {});
}

absl::StatusOr<NamesResponse> Auth::ListUsers(const CallOptions& call) {
  return client::Await<NamesResponse>([&](auto done) { ListUsersAsync(call, std::move(done)); });
}

void Auth::GrantRoleAsync(std::string_view user, std::string_view role, const CallOptions& call,
                          Callback<AuthResponse> done) {
  CallAuth<&AuthStub::AsyncUserGrantRole>(core_, client::kWrite, call, std::move(done), [&](auto* r) {
    r->set_user(std::string(user));
    r->set_role(std::string(role));
  });
}

absl::StatusOr<AuthResponse> Auth::GrantRole(std::string_view user, std::string_view role, const CallOptions& call) {
  return client::Await<AuthResponse>([&](auto done) { GrantRoleAsync(user, role, call, std::move(done)); });
}

void Auth::RevokeRoleAsync(std::string_view user, std::string_view role, const CallOptions& call,
                           Callback<AuthResponse> done) {
  CallAuth<&AuthStub::AsyncUserRevokeRole>(core_, client::kWrite, call, std::move(done), [&](auto* r) {
    r->set_name(std::string(user));
    r->set_role(std::string(role));
  });
}

absl::StatusOr<AuthResponse> Auth::RevokeRole(std::string_view user, std::string_view role, const CallOptions& call) {
  return client::Await<AuthResponse>([&](auto done) { RevokeRoleAsync(user, role, call, std::move(done)); });
}

void Auth::AddRoleAsync(std::string_view role, const CallOptions& call, Callback<AuthResponse> done) {
  CallAuth<&AuthStub::AsyncRoleAdd>(core_, client::kWrite, call, std::move(done),
                                    [&](auto* r) { r->set_name(std::string(role)); });
}

absl::StatusOr<AuthResponse> Auth::AddRole(std::string_view role, const CallOptions& call) {
  return client::Await<AuthResponse>([&](auto done) { AddRoleAsync(role, call, std::move(done)); });
}

void Auth::DeleteRoleAsync(std::string_view role, const CallOptions& call, Callback<AuthResponse> done) {
  CallAuth<&AuthStub::AsyncRoleDelete>(core_, client::kWrite, call, std::move(done),
                                       [&](auto* r) { r->set_role(std::string(role)); });
}

absl::StatusOr<AuthResponse> Auth::DeleteRole(std::string_view role, const CallOptions& call) {
  return client::Await<AuthResponse>([&](auto done) { DeleteRoleAsync(role, call, std::move(done)); });
}

void Auth::GetRoleAsync(std::string_view role, const CallOptions& call, Callback<RoleResponse> done) {
  CallAuth<&AuthStub::AsyncRoleGet>(core_, client::kRead, call, std::move(done),
                                    [&](auto* r) { r->set_role(std::string(role)); });
}

absl::StatusOr<RoleResponse> Auth::GetRole(std::string_view role, const CallOptions& call) {
  return client::Await<RoleResponse>([&](auto done) { GetRoleAsync(role, call, std::move(done)); });
}

void Auth::ListRolesAsync(const CallOptions& call, Callback<NamesResponse> done) {
  CallAuth<&AuthStub::AsyncRoleList>(core_, client::kRead, call, std::move(done), [](auto*) {});
}

absl::StatusOr<NamesResponse> Auth::ListRoles(const CallOptions& call) {
  return client::Await<NamesResponse>([&](auto done) { ListRolesAsync(call, std::move(done)); });
}

void Auth::GrantPermissionAsync(std::string_view role, const Permission& permission, const CallOptions& call,
                                Callback<AuthResponse> done) {
  CallAuth<&AuthStub::AsyncRoleGrantPermission>(core_, client::kWrite, call, std::move(done), [&](auto* r) {
    r->set_name(std::string(role));
    r->mutable_perm()->set_permtype(static_cast<authpb::Permission::Type>(permission.type));
    r->mutable_perm()->set_key(permission.key);
    r->mutable_perm()->set_range_end(permission.range_end);
  });
}

absl::StatusOr<AuthResponse> Auth::GrantPermission(std::string_view role, const Permission& permission,
                                                   const CallOptions& call) {
  return client::Await<AuthResponse>([&](auto done) { GrantPermissionAsync(role, permission, call, std::move(done)); });
}

void Auth::RevokePermissionAsync(std::string_view role, const Permission& permission, const CallOptions& call,
                                 Callback<AuthResponse> done) {
  CallAuth<&AuthStub::AsyncRoleRevokePermission>(core_, client::kWrite, call, std::move(done), [&](auto* r) {
    r->set_role(std::string(role));
    r->set_key(permission.key);
    r->set_range_end(permission.range_end);
  });
}

absl::StatusOr<AuthResponse> Auth::RevokePermission(std::string_view role, const Permission& permission,
                                                    const CallOptions& call) {
  return client::Await<AuthResponse>(
      [&](auto done) { RevokePermissionAsync(role, permission, call, std::move(done)); });
}

}  // namespace keel
