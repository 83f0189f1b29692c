#include "server/store/auth/tokens.h"

#include <algorithm>
#include <utility>

#include "base/errors.h"
#include "base/string_view.h"
#include "server/store/auth/token_codec.h"
#include "server/store/rights/static_tokens.h"

namespace keel::server {
namespace {

constexpr size_t kVerifiedTokensMax = 65536;

}  // namespace

Tokens::Tokens(const TokenOptions& options, uint64_t cluster_id, std::function<absl::Time()> now)
    : is_jwt_(options.jwt_key.has_value()),
      accepts_foreign_(options.accepts_foreign),
      key_(is_jwt_ ? *options.jwt_key : SigningKey::Generate()),
      public_key_(is_jwt_ ? "" : key_.RawPublicKey()),
      ttl_(options.ttl),
      cluster_id_(cluster_id),
      now_(std::move(now)) {}

std::optional<std::string> Tokens::MissingKey(const storage::AuthBook& book) const {
  const auto& keys = book.settings().token_keys();
  if (is_jwt_ || std::find(keys.begin(), keys.end(), public_key_) != keys.end()) return std::nullopt;
  return public_key_;
}

absl::StatusOr<std::string> Tokens::Issue(const std::string& user, uint64_t revision, uint64_t founding) {
  if (!key_.can_sign()) return errors::kCannotSign();
  absl::MutexLock lock(&issued_mu_);
  const Claims claims{.user = user,
                      .revision = revision,
                      .expires = absl::ToUnixSeconds(now_() + ttl_ + absl::Seconds(1)),
                      .founding = founding};
  if (std::exchange(issued_expiry_, claims.expires) != claims.expires) issued_.clear();
  Issued& issued = issued_[user];
  if (issued.revision != revision) {
    issued = {revision, is_jwt_ ? EncodeJwt(claims, key_) : EncodeSimpleToken(claims, cluster_id_, key_)};
  }
  return issued.token;
}

std::shared_ptr<const auth::Identity> Tokens::Identify(std::string_view token, const storage::AuthBook& book,
                                                       absl::FunctionRef<uint64_t()> founding) {
  const absl::Time now = now_();
  const auto use = [&](Verified& verified) {
    if (!is_jwt_) verified.expires = std::max(verified.expires, now + ttl_);
    return verified.identity;
  };
  {
    absl::MutexLock lock(&verified_mu_);
    const auto found = verified_.find(ToAbsl(token));
    if (found != verified_.end()) return now < found->second.expires ? use(found->second) : nullptr;
  }
  if (const auth::StaticToken* known = FindStaticToken(book.settings(), HashOfToken(token))) {
    auto identity = std::make_shared<auth::Identity>();
    identity->set_user(known->user());
    identity->set_proof(auth::Identity::STATIC_TOKEN);
    identity->set_token_hash(known->hash());
    return identity;
  }
  const std::optional<Claims> claims =
      is_jwt_ ? DecodeJwt(token, key_) : DecodeSimpleToken(token, cluster_id_, book.settings());
  const int64_t seconds = absl::ToUnixSeconds(now);
  if (!claims || seconds >= claims->expires || seconds < claims->not_before) return nullptr;
  // Detects a token with a future auth revision or another cluster identity. Either this member lags, or the cluster
  // was restored from a backup.
  const bool is_foreign =
      claims->revision > book.revision() || (claims->founding != 0 && claims->founding != founding());
  if (is_foreign && !accepts_foreign_) return nullptr;
  auto identity = std::make_shared<auth::Identity>();
  identity->set_user(claims->user);
  identity->set_proof(is_jwt_ ? auth::Identity::JWT : auth::Identity::TOKEN);
  identity->set_revision(claims->revision);

  absl::MutexLock lock(&verified_mu_);
  if (verified_.size() >= kVerifiedTokensMax) {
    absl::erase_if(verified_, [now](const auto& entry) { return entry.second.expires <= now; });
    if (verified_.size() >= kVerifiedTokensMax / 4 * 3) verified_.clear();
  }
  return use(verified_[ToAbsl(token)] = {std::move(identity), absl::FromUnixSeconds(claims->expires)});
}

}  // namespace keel::server
