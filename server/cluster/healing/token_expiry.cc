#include "server/cluster/healing/token_expiry.h"

#include <string_view>
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"

namespace keel::server {
namespace {

constexpr absl::Duration kTokenPeriod = absl::Minutes(15);
constexpr char kArchivedMark[] = "-a";
constexpr char kLaterHistoryMark[] = "-h";
constexpr char kUnknownMark[] = "-u";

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

bool TakeMark(std::string_view mark, std::string* token) {
  if (!token->ends_with(mark)) return false;
  token->resize(token->size() - mark.size());
  return true;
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
  const ArchiveLead lead = terms.archive_lead.value_or(ArchiveLead());
  if (lead.index != 0) absl::StrAppend(&text, kArchivedMark, lead.index);
  if (lead.has_later_history) text += kLaterHistoryMark;
  if (lead.is_unknown) text += kUnknownMark;
  return WithExpiry(text, now);
}

TokenTerms ParseToken(const std::string& text, absl::Time now) {
  TokenTerms terms{.token = UnlessExpired(text, now)};
  ArchiveLead lead;
  lead.is_unknown = TakeMark(kUnknownMark, &terms.token);
  lead.has_later_history = TakeMark(kLaterHistoryMark, &terms.token);
  lead.index = TakeIndex(kArchivedMark, &terms.token);
  terms.promised_index = TakeIndex("-", &terms.token);
  if (terms.token != text) terms.archive_lead = lead;
  return terms;
}

}  // namespace keel::server
