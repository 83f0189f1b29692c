#pragma once

// What the first line of an HTTP request asks for.

#include <optional>
#include <string>
#include <string_view>

namespace keel::server {

struct RequestTarget {
  std::string host;  // Of a whole URL, port included; it counts instead of the Host header (RFC 9112, section 3.2.2).
  std::string path;
  std::string query;  // Without '?'.
};

// Takes "/path?query" and "http://host:port/path?query". The path comes out as the handlers know it, whichever of the
// spellings that mean the same the client has chosen: "//v3/./kv%2Fput" is "/v3/kv/put".
RequestTarget ParseRequestTarget(std::string_view target);

// Replaces "%41" and, in a query, '+'. nullopt: a percent sign without two digits.
enum class UrlPart { kPath, kQuery };
std::optional<std::string> DecodeUrl(std::string_view text, UrlPart part);

}  // namespace keel::server
