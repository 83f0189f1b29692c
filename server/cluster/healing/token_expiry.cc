#include "server/cluster/healing/token_expiry.h"

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"

namespace keel::server {
namespace {

constexpr absl::Duration kTokenPeriod = absl::Minutes(15);
constexpr char kArchivedMark[] = "-a";

// These texts sort like their times.
std::string ExpiryText(absl::Time time) { return absl::FormatTime("-%E4Y%m%d%H%M", time, absl::UTCTimeZone()); }

// Removes the token's last part if that is `mark` and a number, and returns the number or zero.
uint64_t TakeIndex(const std::string& mark, std::string* token) {
  const size_t last = token->rfind('-');
  uint64_t index = 0;
  if (last == token->find('-') || token->compare(last, mark.size(), mark) != 0 ||
      !absl::SimpleAtoi(token->substr(last + mark.size()), &index))
    return 0;
  token->resize(last);
  return index;
}

}  // namespace

std::string WithExpiry(const std::string& token, absl::Time now) {
  return token + ExpiryText(now - (now - absl::UnixEpoch()) % kTokenPeriod + 2 * kTokenPeriod);
}

std::string UnlessExpired(const std::string& token, absl::Time now) {
  const size_t last = token.rfind('-');
  if (last == token.find('-')) return token;
  const std::string expiry = token.substr(last);
  // A host may boot with a clock that is far behind, which must not revive a token.
  return ExpiryText(now) < expiry && expiry <= ExpiryText(now + 4 * kTokenPeriod) ? token.substr(0, last) : "";
}

std::string FormatToken(const TokenTerms& terms, absl::Time now) {
  std::string text = terms.token;
  if (terms.promised_index != 0) absl::StrAppend(&text, "-", terms.promised_index);
  if (const uint64_t archived = terms.archived_index.value_or(0); archived != 0)
    absl::StrAppend(&text, kArchivedMark, archived);
  return WithExpiry(text, now);
}

TokenTerms ParseToken(const std::string& text, absl::Time now) {
  TokenTerms terms{.token = UnlessExpired(text, now)};
  const uint64_t archived = TakeIndex(kArchivedMark, &terms.token);
  terms.promised_index = TakeIndex("-", &terms.token);
  if (terms.token != text) terms.archived_index = archived;
  return terms;
}

}  // namespace keel::server
