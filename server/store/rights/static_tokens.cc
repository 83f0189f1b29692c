#include "server/store/rights/static_tokens.h"

#include <algorithm>
#include "absl/strings/str_cat.h"
#include "base/sha256.h"
#include "server/cluster/versions/cluster_version.h"

namespace keel::server {
namespace {

constexpr int kStaticTokensMax = 4096;
constexpr size_t kTokenNoteBytesMax = 200;

int PlaceOfToken(const auth::Settings& settings, const std::string& hash) {
  const auto& tokens = settings.static_tokens();
  return static_cast<int>(
      std::partition_point(tokens.begin(), tokens.end(), [&](const auto& token) { return token.hash() < hash; }) -
      tokens.begin());
}

}  // namespace

std::string HashOfToken(std::string_view secret) {
  Sha256 hash;
  hash.Update(secret);
  return hash.Finish();
}

const auth::StaticToken* FindStaticToken(const auth::Settings& settings, const std::string& hash) {
  const int place = PlaceOfToken(settings, hash);
  const bool is_there = place < settings.static_tokens_size() && settings.static_tokens(place).hash() == hash;
  return is_there ? &settings.static_tokens(place) : nullptr;
}

absl::Status AddStaticToken(const auth::StaticToken& token, auth::Settings* settings) {
  if (token.hash().size() != kSha256Bytes) return absl::InvalidArgumentError("the token's hash is not a SHA-256");
  if (token.note().size() > kTokenNoteBytesMax) {
    return absl::InvalidArgumentError(
        absl::StrCat("the note has ", token.note().size(), " bytes; shorten it to ", kTokenNoteBytesMax));
  }
  if (const auth::StaticToken* known = FindStaticToken(*settings, token.hash())) {
    if (known->user() == token.user()) return absl::OkStatus();
    return absl::FailedPreconditionError("this secret stands for another user; choose a new one");
  }
  if (settings->static_tokens_size() >= kStaticTokensMax) {
    return absl::FailedPreconditionError(
        absl::StrCat("the cluster has ", kStaticTokensMax, " static tokens; revoke one first"));
  }
  const int place = PlaceOfToken(*settings, token.hash());
  auto& tokens = *settings->mutable_static_tokens();
  (*tokens.Add() = token).DiscardUnknownFields();
  std::rotate(tokens.pointer_begin() + place, tokens.pointer_end() - 1, tokens.pointer_end());
  return absl::OkStatus();
}

void RemoveStaticTokens(const std::string& user, const std::string* hash, auth::Settings* settings) {
  auto& tokens = *settings->mutable_static_tokens();
  const auto goes = [&](const auto& token) {
    return token.user() == user && (hash == nullptr || token.hash() == *hash);
  };
  tokens.erase(std::remove_if(tokens.begin(), tokens.end(), goes), tokens.end());
}

absl::Status CheckTokensAllowDowngrade(const auth::Settings& settings, uint32_t target) {
  if (target == 0 || target >= kStaticTokens.since || settings.static_tokens().empty()) return absl::OkStatus();
  return absl::FailedPreconditionError(
      "versions before 0.3 have no static tokens; revoke those that `keelctl token list` shows before the downgrade");
}

}  // namespace keel::server
