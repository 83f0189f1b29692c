#include "server/store/guard/request_guard.h"

#include <algorithm>
#include <utility>

#include "base/status_macros.h"
#include "server/recipes/lock/ownership_queue.h"
#include "server/store/auth/audit_log.h"
#include "server/store/auth/tokens.h"
#include "server/store/guard/client_shares.h"
#include "server/store/guard/delayed_refusals.h"
#include "server/store/guard/history_shares.h"
#include "server/store/rights/auth_errors.h"

namespace keel::server {
namespace {

std::string_view TokenOf(const RpcHeaders& headers) {
  constexpr std::string_view kBearer = "Bearer ";
  const std::optional<std::string>& sent =
      headers.token.has_value() && !headers.token->empty() ? headers.token : headers.authorization;
  if (!sent.has_value()) return {};
  return std::string_view(*sent).substr(sent->starts_with(kBearer) ? kBearer.size() : 0);
}

// Null: there is neither token nor certificate.
absl::StatusOr<std::shared_ptr<const auth::Identity>> Identify(const ApiBase& base, const RpcHeaders& headers,
                                                               const storage::AuthBook& book) {
  if (const std::string_view token = TokenOf(headers); !token.empty()) {
    if (!book.enabled()) return nullptr;
    std::shared_ptr<const auth::Identity> identity =
        base.tokens->Identify(token, book, [&] { return base.member->store->beginning(); });
    if (identity == nullptr) return InvalidToken();
    return identity;
  }
  if (!base.member->certificate_users || headers.origin == nullptr || headers.origin->common_name.empty())
    return nullptr;
  auto identity = std::make_shared<auth::Identity>();
  identity->set_user(headers.origin->common_name);
  identity->set_proof(auth::Identity::CERTIFICATE);
  return identity;
}

const auth::Identity& OrNobody(const auth::Identity* identity) {
  return identity == nullptr ? auth::Identity::default_instance() : *identity;
}

}  // namespace

std::string HolderOfCall(const ApiBase& base, const RpcHeaders& headers) {
  return base.shares->HolderOf(Identify(base, headers, *base.member->store->auth()).value_or(nullptr).get(),
                               headers.origin.get());
}

absl::Status AuthorizeRunning(const ApiBase& base, const RpcHeaders& headers, const auth::Identity* identity,
                              const Needs& needs) {
  const storage::StateStore& store = *base.member->store;
  const std::shared_ptr<const storage::AuthBook> book = store.auth();
  if (!book->enabled()) return absl::OkStatus();
  if (identity != nullptr) return Authorize(*book, store, *identity, needs, CallStage::kRunning);
  KEEL_ASSIGN_OR_RETURN(const auto found, Identify(base, headers, *book));
  return Authorize(*book, store, OrNobody(found.get()), needs);
}

absl::Status RequestGuard::Decide() {
  if (needs_.who == Needs::Who::kAnybody) return absl::OkStatus();
  const Member& member = *base_.member;
  // A member that is starting may yet replay the entry that enables authentication.
  const bool may_skip = member.audit == nullptr && member.HasCaughtUp();
  if (may_skip && !member.store->may_have_rules()) return absl::OkStatus();
  book_ = member.store->auth();
  if (may_skip && !book_->in_use()) return absl::OkStatus();
  KEEL_ASSIGN_OR_RETURN(identity_, Identify(base_, headers_, *book_));
  return Authorize(*book_, *member.store, OrNobody(identity_.get()), needs_);
}

void RequestGuard::ConfirmRefusal(const Call& call, absl::Status refusal, Done done) {
  // A stranger is not kept waiting for an election.
  if (refusal == UserNameEmpty() && base_.member->node->leader() == raft::kNobody)
    return done(Phrase(std::move(refusal)));
  const absl::Time deadline = call.client_deadline;
  AwaitReadable(*base_.member, call, [this, deadline, done = std::move(done)](absl::Status readable) mutable {
    if (!readable.ok()) return done(std::move(readable));
    // Off the threads of Raft: a signature may have to be verified.
    base_.readers->Run([this, deadline, done = std::move(done)]() mutable {
      if (absl::Status status = Decide(); !status.ok()) return done(Phrase(std::move(status)));
      std::optional<NamespaceRates::Refusal> over_limit = TakeToken();
      if (!over_limit.has_value()) return done(absl::OkStatus());
      RefuseLater(deadline, *std::move(over_limit), std::move(done));
    });
  });
}

std::optional<NamespaceRates::Refusal> RequestGuard::TakeToken() {
  // Others name keys only for the audit log.
  if (needs_.who != Needs::Who::kKeyUser || !base_.member->store->may_have_rules()) return std::nullopt;
  const std::shared_ptr<const storage::NamespaceBook> namespaces = base_.member->store->namespaces();
  if (namespaces->empty()) return std::nullopt;
  const absl::Time now = base_.member->clock->Now();
  if (auto refusal = base_.rates->Admit(*namespaces, needs_, now); refusal.has_value() || !needs_.stores)
    return refusal;
  auto admitted =
      base_.histories->Admit(*base_.member->store, *namespaces, needs_, static_cast<int64_t>(request_bytes_));
  if (!admitted.ok()) {
    base_.rates->CountAnswer(admitted.status(), now);
    return NamespaceRates::Refusal{.status = admitted.status(), .due = now + NamespaceRates::kRefusalSpacing};
  }
  write_in_flight_ = *std::move(admitted);
  return std::nullopt;
}

void RequestGuard::RefuseLater(absl::Time client_deadline, NamespaceRates::Refusal refusal, Done done) const {
  // The client must hear the reason before it gives up.
  const absl::Time now = base_.member->clock->Now();
  const absl::Time due = std::min(refusal.due, now + (client_deadline - now) / 2);
  base_.refusals->Add(due, request_bytes_, std::move(refusal.status), std::move(done));
}

absl::Status RequestGuard::CheckAgain() {
  if (needs_.kind == Needs::Kind::kChange || needs_.who == Needs::Who::kAnybody) return absl::OkStatus();
  const storage::StateStore& store = *base_.member->store;
  if (!store.may_have_rules() || book_ == store.auth()) return absl::OkStatus();
  return Phrase(AuthorizeRunning(base_, headers_, identity_.get(), needs_));
}

void RequestGuard::Reveals(std::string_view key) {
  needs_.keys.push_back({Access::kRead, key});
  book_ = nullptr;
}

void RequestGuard::Audit(const absl::Status& outcome, int64_t revision) const {
  AuditLog* const log = base_.member->audit;
  if (log == nullptr || !log->Wants(needs_, outcome)) return;
  AuditLog::Decision decision{.caller = OrNobody(identity_.get()),
                              .address = headers_.origin == nullptr ? "" : headers_.origin->address,
                              .service = name_.service,
                              .method = name_.method,
                              .revision = revision,
                              .status = outcome};
  if (needs_.who != Needs::Who::kAnybody) return log->Record(std::move(decision), needs_);
  // A login. A name that is no user's may be a password in the wrong field.
  decision.caller.set_proof(auth::Identity::PASSWORD);
  if (base_.member->store->auth()->FindUser(needs_.user) != nullptr) decision.caller.set_user(std::string(needs_.user));
  log->Record(std::move(decision), {});
}

absl::Status RequestGuard::Phrase(absl::Status status) const {
  return name_.hides_codes ? AsUnknown(status) : std::move(status);
}

}  // namespace keel::server
