#include "server/transport/net/request_target.h"

#include <algorithm>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "base/string_view.h"

namespace keel::server {
namespace {

int HexDigit(char c) {
  if (c >= '0' && c <= '9') return c - '0';
  c = absl::ascii_tolower(c);
  return c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

// Strips the scheme and host from `target` and returns the host. Clients send them when they treat this member as a
// proxy.
std::string TakeHost(std::string_view* target) {
  for (const std::string_view scheme : {"http://", "https://"}) {
    if (!absl::StartsWithIgnoreCase(ToAbsl(*target), ToAbsl(scheme))) continue;
    target->remove_prefix(scheme.size());
    const size_t end = std::min(target->find_first_of("/?"), target->size());
    std::string host(target->substr(0, end));
    target->remove_prefix(end);
    return host;
  }
  return "";
}

std::string CleanPath(const std::string& path) {
  std::vector<absl::string_view> parts;
  const std::vector<absl::string_view> written = absl::StrSplit(absl::string_view(path).substr(1), '/');
  for (const absl::string_view part : written) {
    if (part == "..") {
      if (!parts.empty()) parts.pop_back();
    } else if (!part.empty() && part != ".") {
      parts.push_back(part);
    }
  }
  const bool ends_with_slash = written.back().empty() || written.back() == "." || written.back() == "..";
  return absl::StrCat("/", absl::StrJoin(parts, "/"), ends_with_slash && !parts.empty() ? "/" : "");
}

}  // namespace

std::optional<std::string> DecodeUrl(std::string_view text, UrlPart part) {
  std::string out;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '+' && part == UrlPart::kQuery) {
      out.push_back(' ');
    } else if (text[i] != '%') {
      out.push_back(text[i]);
    } else {
      if (i + 2 >= text.size()) return std::nullopt;
      const int high = HexDigit(text[i + 1]);
      const int low = HexDigit(text[i + 2]);
      if (high < 0 || low < 0) return std::nullopt;
      out.push_back(static_cast<char>(high * 16 + low));
      i += 2;
    }
  }
  return out;
}

RequestTarget ParseRequestTarget(std::string_view target) {
  RequestTarget parsed;
  parsed.host = TakeHost(&target);
  const size_t question = target.find('?');
  if (question != std::string_view::npos) parsed.query = target.substr(question + 1);
  const std::string_view path = target.substr(0, question);
  parsed.path = DecodeUrl(path, UrlPart::kPath).value_or(std::string(path));
  if (parsed.path.empty() && !parsed.host.empty()) parsed.path = "/";
  // A target without a leading slash stays unchanged, so that it cannot match any route.
  if (!parsed.path.starts_with('/')) return parsed;
  std::string clean = CleanPath(parsed.path);
  parsed.was_unclean = clean != parsed.path;
  parsed.path = std::move(clean);
  return parsed;
}

}  // namespace keel::server
