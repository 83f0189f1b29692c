#include "server/upkeep/archive/s3/address.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/status_macros.h"

namespace keel::server::archive::s3 {

bool IsUrl(const std::string& name) {
  // A tool that normalizes paths turns s3://bucket into s3:/bucket.
  if (absl::StartsWithIgnoreCase(name, "s3:/")) return true;
  const size_t colon = name.find("://");
  return colon != std::string::npos && name.find('/') > colon;
}

absl::StatusOr<Address> ParsePrefix(const std::string& url) {
  const auto refuse = [&url](const char* why) {
    // The text before an @ or after a ? may hold a secret.
    const bool is_shown = url.find_first_of("@?") == std::string::npos;
    return absl::InvalidArgumentError(absl::StrCat(is_shown ? url : "the URL", " ", why));
  };
  if (!absl::StartsWithIgnoreCase(url, "s3://")) return refuse("is not supported; name a path or s3://BUCKET/PATH");
  std::string rest = url.substr(5);
  while (rest.ends_with('/')) rest.pop_back();
  Address address{.bucket = rest.substr(0, rest.find('/'))};
  const auto fits = [](char c) { return absl::ascii_isalnum(c) || c == '.' || c == '-' || c == '_'; };
  if (address.bucket.size() < 3 || !std::all_of(address.bucket.begin(), address.bucket.end(), fits)) {
    return refuse(
        "names no bucket of 3 or more characters; write s3://BUCKET/PATH, and put the server's address into "
        "AWS_ENDPOINT_URL");
  }
  if (address.bucket.size() == rest.size()) return address;
  address.key = rest.substr(address.bucket.size() + 1);
  if (absl::StrContains(address.key, '?')) return refuse("has a query; settings go into variables like AWS_REGION");
  for (const absl::string_view part : absl::StrSplit(address.key, '/')) {
    if (part.empty() || part == "." || part == ".." || std::any_of(part.begin(), part.end(), absl::ascii_iscntrl)) {
      return refuse("has '//', '.', '..' or a control character in its path; remove that");
    }
  }
  return address;
}

absl::StatusOr<Address> ParseObject(const std::string& url) {
  KEEL_ASSIGN_OR_RETURN(Address address, ParsePrefix(url));
  if (!address.key.empty() && !url.ends_with('/')) return address;
  return absl::InvalidArgumentError(absl::StrCat(url, " names no object; write s3://BUCKET/NAME"));
}

}  // namespace keel::server::archive::s3
