#include <utility>

#include "base/errors.h"
#include "base/status_macros.h"
#include "server/cluster/versions/version_keeper.h"
#include "server/store/auth/auth_options.h"
#include "server/store/auth/login_handler.h"
#include "server/store/auth/password.h"
#include "server/store/handlers.h"
#include "server/store/store_parts.h"

namespace keel::server {
namespace {

using storage::AuthBook;

// A user's name travels in each of the user's tokens and writes.
constexpr size_t kNameBytesMax = 1024;

absl::Status GetRole(const AuthBook& book, const pb::AuthRoleGetRequest& request, pb::AuthRoleGetResponse* response) {
  const authpb::Role* const role = book.FindRole(request.role());
  if (role == nullptr) return errors::kRoleNotFound();
  if (request.role() == storage::kRootName) {
    authpb::Permission* const everything = response->add_perm();
    everything->set_permtype(authpb::Permission::READWRITE);
    everything->set_range_end(std::string(1, '\0'));
  } else {
    *response->mutable_perm() = role->keypermission();
  }
  return absl::OkStatus();
}

absl::Status PrepareAuthChange(const StoreParts& parts, const Caller& caller, const std::string* password,
                               auth::Change* change) {
  if (IsTooLate(parts, caller)) return ReadError(absl::DeadlineExceededError(""), caller);
  const bool adds = change->operation() == auth::Change::ADD_USER || change->operation() == auth::Change::ADD_ROLE;
  if (adds && change->user().size() + change->role().size() > kNameBytesMax) {
    return errors::kRequestTooLarge();
  }
  if (!parts.member->state->auth()->in_use()) KEEL_RETURN_IF_ERROR(parts.auth->check_members());
  if (change->has_static_token()) KEEL_RETURN_IF_ERROR(parts.member->versions->Require(kStaticTokens));
  if (password == nullptr) return absl::OkStatus();
  KEEL_ASSIGN_OR_RETURN(*change->mutable_password_hash(), HashPassword(*password, parts.auth->bcrypt_cost));
  return absl::OkStatus();
}

// Calls `read` with the users and roles as of a linearizable read.
void ReadAuth(const StoreParts& parts, const Caller& caller, pb::ResponseHeader* header, Done done,
              std::function<absl::Status(const AuthBook&)> read) {
  const Member& member = *parts.member;
  AwaitReadable(member, caller,
                [&member, header, read = std::move(read), done = std::move(done)](absl::Status readable) mutable {
                  if (!readable.ok()) return done(std::move(readable));
                  member.FillHeader(member.state->current_revision().value(), header);
                  done(read(*member.state->auth()));
                });
}

}  // namespace

void Handle(const StoreParts& parts, const Caller& caller, const pb::AuthenticateRequest& request,
            pb::AuthenticateResponse* response, Done done) {
  parts.logins->Authenticate(caller, request, response, std::move(done));
}

void Handle(const StoreParts& parts, const Caller& caller, const pb::AuthStatusRequest&,
            pb::AuthStatusResponse* response, Done done) {
  ReadAuth(parts, caller, response->mutable_header(), std::move(done), [response](const AuthBook& book) {
    response->set_enabled(book.enabled());
    response->set_authrevision(book.revision());
    return absl::OkStatus();
  });
}

void Handle(const StoreParts& parts, const Caller& caller, const pb::AuthUserGetRequest& request,
            pb::AuthUserGetResponse* response, Done done) {
  ReadAuth(parts, caller, response->mutable_header(), std::move(done), [&request, response](const AuthBook& book) {
    const authpb::User* const user = book.FindUser(request.name());
    if (user == nullptr) return errors::kUserNotFound();
    *response->mutable_roles() = user->roles();
    return absl::OkStatus();
  });
}

void Handle(const StoreParts& parts, const Caller& caller, const pb::AuthUserListRequest&,
            pb::AuthUserListResponse* response, Done done) {
  ReadAuth(parts, caller, response->mutable_header(), std::move(done), [response](const AuthBook& book) {
    for (std::string& name : book.UserNames()) response->add_users(std::move(name));
    return absl::OkStatus();
  });
}

void Handle(const StoreParts& parts, const Caller& caller, const pb::AuthRoleGetRequest& request,
            pb::AuthRoleGetResponse* response, Done done) {
  ReadAuth(parts, caller, response->mutable_header(), std::move(done),
           [&request, response](const AuthBook& book) { return GetRole(book, request, response); });
}

void Handle(const StoreParts& parts, const Caller& caller, const pb::AuthRoleListRequest&,
            pb::AuthRoleListResponse* response, Done done) {
  ReadAuth(parts, caller, response->mutable_header(), std::move(done), [response](const AuthBook& book) {
    for (std::string& name : book.RoleNames()) response->add_roles(std::move(name));
    return absl::OkStatus();
  });
}

void Handle(const StoreParts& parts, const Caller& caller, const api::TokenListRequest&, api::TokenResponse* response, Done done) {
  ReadAuth(parts, caller, response->mutable_header(), std::move(done), [response](const AuthBook& book) {
    *response->mutable_tokens() = book.settings().static_tokens();
    return absl::OkStatus();
  });
}

void Handle(const StoreParts& parts, const Caller& caller, const api::TokenChangeRequest& request, api::TokenResponse* response, Done done) {
  auth::Change change;
  change.set_operation(request.revoke() ? auth::Change::REVOKE_STATIC_TOKEN : auth::Change::ADD_STATIC_TOKEN);
  *change.mutable_static_token() = request.token();
  ChangeAuth(parts, caller, std::move(change), nullptr, response->mutable_header(), std::move(done));
}

void ChangeAuth(const StoreParts& parts, const Caller& caller, auth::Change change, const std::string* password,
                pb::ResponseHeader* header, Done done) {
  parts.auth_changes->Run(
      [&parts, caller, change = std::move(change), password, header, done = std::move(done)]() mutable {
        if (absl::Status status = PrepareAuthChange(parts, caller, password, &change); !status.ok())
          return done(std::move(status));
        command::Command command;
        *command.mutable_auth() = std::move(change);
        Propose(*parts.member, caller, std::move(command), header, std::move(done));
      });
}

}  // namespace keel::server
