#include "server/transport/http/query.h"

#include <optional>

#include "absl/strings/str_split.h"
#include "base/string_view.h"
#include "server/transport/net/request_target.h"

namespace keel::server {

bool Query::Has(std::string_view key) const {
  for (const auto& pair : pairs) {
    if (pair.first == key) return true;
  }
  return false;
}

std::string Query::First(std::string_view key) const {
  for (const auto& pair : pairs) {
    if (pair.first == key) return pair.second;
  }
  return "";
}

std::vector<std::string> Query::All(std::string_view key) const {
  std::vector<std::string> values;
  for (const auto& pair : pairs) {
    if (pair.first == key) values.push_back(pair.second);
  }
  return values;
}

Query ParseQuery(std::string_view text) {
  Query query;
  for (absl::string_view part : absl::StrSplit(ToAbsl(text), '&', absl::SkipEmpty())) {
    const std::pair<absl::string_view, absl::string_view> split = absl::StrSplit(part, absl::MaxSplits('=', 1));
    std::optional<std::string> key = DecodeUrl(ToStd(split.first), UrlPart::kQuery);
    std::optional<std::string> value = DecodeUrl(ToStd(split.second), UrlPart::kQuery);
    if (key && value) query.pairs.emplace_back(*std::move(key), *std::move(value));
  }
  return query;
}

}  // namespace keel::server
