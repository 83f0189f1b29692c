#include "certificate/host.h"

#include <arpa/inet.h>

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/url.h"

namespace keel {
namespace {

constexpr size_t kNameBytesMax = 253;  // The longest DNS name in text form (RFC 1035, section 2.3.4).
constexpr size_t kLabelBytesMax = 63;

absl::Status Refused(const std::string& text, const std::string& why) {
  return absl::InvalidArgumentError(absl::StrCat("'", text, "' ", why));
}

// Returns the IP address in its canonical form, or an empty string if `text` is not an IP address.
std::string AsAddress(const std::string& text) {
  unsigned char bytes[sizeof(in6_addr)];
  char out[INET6_ADDRSTRLEN] = "";
  for (const int family : {AF_INET, AF_INET6}) {
    if (inet_pton(family, text.c_str(), bytes) == 1) return inet_ntop(family, bytes, out, sizeof out);
  }
  return "";
}

bool IsLabel(absl::string_view label) {
  return !label.empty() && label.size() <= kLabelBytesMax && label.front() != '-' && label.back() != '-' &&
         std::all_of(label.begin(), label.end(),
                     [](char c) { return absl::ascii_isalnum(static_cast<unsigned char>(c)) || c == '-' || c == '_'; });
}

// Returns whether `text` is a valid host name. The first label may be the wildcard "*".
bool IsName(absl::string_view text) {
  std::vector<absl::string_view> labels = absl::StrSplit(text, '.');
  if (labels.size() > 2 && labels.front() == "*") labels.erase(labels.begin());
  int number = 0;
  return text.size() <= kNameBytesMax && std::all_of(labels.begin(), labels.end(), IsLabel) &&
         !absl::SimpleAtoi(labels.back(), &number);  // This rejects "10.0.0.256".
}

}  // namespace

absl::StatusOr<std::string> ParseHost(const std::string& text) {
  const bool has_brackets = text.size() > 2 && text.front() == '[' && text.back() == ']';
  if (std::string address = AsAddress(has_brackets ? text.substr(1, text.size() - 2) : text); !address.empty()) {
    if (address != "0.0.0.0" && address != "::") return address;
    return Refused(text, "stands for every address of a machine: name those at which others reach it");
  }
  if (IsName(text)) return text;
  if (absl::StrContains(text, ",")) return Refused(text, "has a comma: separate names and addresses by blanks");
  if (const auto endpoint = ParseEndpoint(text); endpoint.ok() && ParseHost(endpoint->host).ok()) {
    return Refused(text, absl::StrCat("is more than a host: write ", endpoint->host));
  }
  if (absl::StrContains(text, "/")) return Refused(text, "is more than a host: write the host alone");
  const bool is_ascii =
      std::all_of(text.begin(), text.end(), [](char c) { return absl::ascii_isascii(static_cast<unsigned char>(c)); });
  return Refused(text, is_ascii ? "is neither a host name nor an IP address"
                                : "has letters beyond ASCII: write the name as DNS has it, with xn--");
}

}  // namespace keel
