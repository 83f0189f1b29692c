#include "server/frontend/etcd/trace/trace_context.h"

#include <algorithm>
#include <string>
#include <string_view>

#include "absl/strings/ascii.h"

namespace keel::server {
namespace {

constexpr size_t kTraceStateBytesMax = 512;

// A parsed `traceparent` header. The ids are views of its hexadecimal digits.
struct TraceParent {
  std::string_view trace_id;
  std::string_view span_id;
  bool sampled = false;
};

bool IsLowerHex(std::string_view text) {
  return std::all_of(text.begin(), text.end(), [](char c) { return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f'); });
}

// Decodes hexadecimal digits. Abseil's functions for this are either missing on Debian 12 or deprecated on Debian 13.
// REQUIRES: IsLowerHex(text), and an even size.
std::string DecodeLowerHex(std::string_view text) {
  const auto value = [](char c) { return c <= '9' ? c - '0' : c - 'a' + 10; };
  std::string bytes;
  for (size_t i = 0; i < text.size(); i += 2) bytes += static_cast<char>(value(text[i]) * 16 + value(text[i + 1]));
  return bytes;
}

bool IsTraceOrSpanId(std::string_view text) {
  return IsLowerHex(text) && text.find_first_not_of('0') != std::string_view::npos;
}

// Parses "VERSION-TRACEID-SPANID-FLAGS" (2, 32, 16 and 2 digits). Versions after 00 may append fields; version ff is
// invalid.
std::optional<TraceParent> ParseTraceParent(std::string_view text) {
  constexpr size_t kLength = 55;
  if (text.size() < kLength || text[2] != '-' || text[35] != '-' || text[52] != '-') return std::nullopt;
  const std::string_view version = text.substr(0, 2);
  const std::string_view flags = text.substr(53, 2);
  if (!IsLowerHex(version) || version == "ff" || !IsLowerHex(flags)) return std::nullopt;
  if (text.size() > kLength && (version == "00" || text[kLength] != '-')) return std::nullopt;
  const TraceParent parent{.trace_id = text.substr(3, 32),
                           .span_id = text.substr(36, 16),
                           .sampled = std::string_view("13579bdf").find(flags[1]) != std::string_view::npos};
  if (!IsTraceOrSpanId(parent.trace_id) || !IsTraceOrSpanId(parent.span_id)) return std::nullopt;
  return parent;
}

bool IsUsableTraceState(std::string_view state) {
  return state.size() <= kTraceStateBytesMax && std::all_of(state.begin(), state.end(), [](char c) {
           return absl::ascii_isprint(static_cast<unsigned char>(c));
         });
}

}  // namespace

std::optional<TraceContext> SampleRequest(const RpcHeaders& headers, int64_t per_million, Random* random) {
  const std::optional<TraceParent> parent =
      headers.traceparent.has_value() ? ParseTraceParent(*headers.traceparent) : std::nullopt;
  if (!parent.has_value()) {
    if (per_million > 0 && static_cast<int64_t>(random->Below(1000000)) < per_million) return TraceContext();
    return std::nullopt;
  }
  if (!parent->sampled) return std::nullopt;
  TraceContext context;
  context.trace_id = DecodeLowerHex(parent->trace_id);
  context.parent_span_id = DecodeLowerHex(parent->span_id);
  if (headers.tracestate.has_value() && IsUsableTraceState(*headers.tracestate)) context.state = *headers.tracestate;
  return context;
}

}  // namespace keel::server
