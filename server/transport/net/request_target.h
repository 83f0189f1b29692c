#pragma once

// Parses the target in the first line of an HTTP request.

#include <optional>
#include <string>
#include <string_view>

namespace keel::server {

struct RequestTarget {
  std::string host;  // The host and port of an absolute URL. It overrides the Host header (RFC 9112, section 3.2.2).
  std::string path;
  std::string query;         // Without '?'.
  bool was_unclean = false;  // The path had a part that is empty, "." or "..".
};

// A request over HTTP/1.1 has this header if its path was unclean. No client can send a name with a colon.
inline constexpr char kUncleanPathHeader[] = ":unclean-path";

// Parses "/path?query" and "http://host:port/path?query". The path is normalized, so "//v3/./kv%2Fput" becomes
// "/v3/kv/put".
RequestTarget ParseRequestTarget(std::string_view target);

enum class UrlPart { kPath, kQuery };
// Decodes escapes such as "%41" and, in a query, '+'. Returns nullopt for a percent sign without two hexadecimal
// digits.
std::optional<std::string> DecodeUrl(std::string_view text, UrlPart part);

}  // namespace keel::server
