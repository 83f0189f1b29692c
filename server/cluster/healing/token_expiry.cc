#include "server/cluster/healing/token_expiry.h"

#include "absl/strings/numbers.h"

namespace keel::server {
namespace {

constexpr absl::Duration kTokenPeriod = absl::Minutes(15);

// These texts sort like their times.
std::string ExpiryText(absl::Time time) { return absl::FormatTime("-%E4Y%m%d%H%M", time, absl::UTCTimeZone()); }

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

uint64_t TakePromisedIndex(std::string* token) {
  const size_t last = token->rfind('-');
  uint64_t index = 0;
  if (last == token->find('-') || !absl::SimpleAtoi(token->substr(last + 1), &index)) return 0;
  token->resize(last);
  return index;
}

}  // namespace keel::server
