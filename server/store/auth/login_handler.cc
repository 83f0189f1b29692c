#include "server/store/auth/login_handler.h"

#include <utility>

#include "base/errors.h"
#include "base/timed_wait.h"
#include "server/store/auth/tokens.h"

namespace keel::server {

void LoginHandler::Authenticate(const Caller& caller, const etcdserverpb::AuthenticateRequest& request,
                                etcdserverpb::AuthenticateResponse* response, Done done) {
  Login login{.request = &request, .response = response, .done = std::move(done)};
  if (caller.origin != nullptr) login.address = caller.origin->address.substr(0, caller.origin->address.rfind(':'));
  if (absl::MutexLock lock(&mu_); !stopped_) {
    arrived_.push_back(std::move(login));
    if (arrived_.size() == 1) batcher_.Run([this] { StartBatch(); });
    return;
  }
  login.done(errors::kStopped());
}

void LoginHandler::Stop() {
  {
    absl::MutexLock lock(&mu_);
    stopped_ = true;
  }
  batcher_.Stop();
  passwords_.Stop();
}

void LoginHandler::StartBatch() {
  constexpr absl::Duration kBatchInterval = absl::Milliseconds(5);
  std::vector<Login> batch;
  {
    absl::MutexLock lock(&mu_);
    batch.swap(arrived_);
  }
  const Member& member = *parts_.member;
  Caller shared;
  shared.deadline = member.clock->Now() + member.limits.request_timeout;
  AwaitReadable(member, shared, [this, batch = std::move(batch)](const absl::Status& readable) mutable {
    if (!readable.ok()) {
      for (Login& login : batch) login.done(readable);
      return;
    }
    worker_.Run([this, batch = std::move(batch)]() mutable {
      for (Login& login : batch) CheckPassword(std::move(login));
    });
  });
  absl::MutexLock lock(&mu_);
  AwaitFor(&mu_, absl::Condition(&stopped_), kBatchInterval);
}

void LoginHandler::CheckPassword(Login login) {
  const Member& member = *parts_.member;
  const std::shared_ptr<const storage::AuthBook> book = member.state->auth();
  if (!book->enabled()) return login.done(errors::kAuthNotEnabled());
  const authpb::User* const found = book->FindUser(login.request->name());
  const authpb::User& user = found != nullptr ? *found : authpb::User::default_instance();
  if (user.options().no_password()) {
    return login.done(errors::kUserHasNoPassword());
  }
  login.password_revision = user.password_revision();
  PasswordChecker::Attempt attempt{.user = login.request->name(),
                                   .hash = user.password(),
                                   .address = login.address,
                                   .password = &login.request->password(),
                                   .deadline = member.clock->Now() + member.limits.request_timeout};
  attempt.done = [this, login = std::move(login)](absl::Status checked) mutable {
    if (!checked.ok()) return login.done(std::move(checked));
    IssueToken(std::move(login));
  };
  passwords_.Check(std::move(attempt));
}

void LoginHandler::IssueToken(Login login) {
  const Member& member = *parts_.member;
  const std::shared_ptr<const storage::AuthBook> book = member.state->auth();
  const authpb::User* const user = book->FindUser(login.request->name());
  if (!book->enabled() || user == nullptr || user->password_revision() != login.password_revision) {
    // Starts over. Since the check, the password was changed, the user was deleted or authentication was disabled.
    return CheckPassword(std::move(login));
  }
  absl::StatusOr<std::string> token = parts_.tokens->Issue(user->name(), book->revision(), member.state->beginning());
  if (!token.ok()) return login.done(token.status());
  login.response->set_token(*std::move(token));
  member.FillHeader(member.state->current_revision().value(), login.response->mutable_header());
  const std::optional<std::string> key = parts_.tokens->MissingKey(*book);
  if (key.has_value()) return PublishKey(*key, std::move(login.done));
  login.done(absl::OkStatus());
}

void LoginHandler::PublishKey(const std::string& key, Done done) {
  {
    absl::MutexLock lock(&mu_);
    awaiting_key_.push_back(std::move(done));
    if (awaiting_key_.size() > 1) return;
  }
  command::Command command;
  command.set_internal(true);
  command.mutable_auth()->set_operation(auth::Change::ADD_TOKEN_KEY);
  command.mutable_auth()->set_token_key(key);
  const Member& member = *parts_.member;
  member.proposer->Submit(std::move(command), member.clock->Now() + member.limits.request_timeout,
                          [this](const absl::StatusOr<ApplyResult>& result) {
                            std::vector<Done> waiting;
                            {
                              absl::MutexLock lock(&mu_);
                              waiting.swap(awaiting_key_);
                            }
                            for (Done& each : waiting) each(result.ok() ? result->status : result.status());
                          });
}

}  // namespace keel::server
