#include "server/transport/rpc/rpc_headers.h"

#include <cstdint>

#include "absl/strings/numbers.h"
#include "base/string_view.h"

namespace keel::server {
namespace {

std::optional<absl::Duration> UnitOf(char unit) {
  switch (unit) {
    case 'H':
      return absl::Hours(1);
    case 'M':
      return absl::Minutes(1);
    case 'S':
      return absl::Seconds(1);
    case 'm':
      return absl::Milliseconds(1);
    case 'u':
      return absl::Microseconds(1);
    case 'n':
      return absl::Nanoseconds(1);
    default:
      return std::nullopt;
  }
}

void Keep(std::string_view value, std::optional<std::string>* first) {
  if (!first->has_value()) first->emplace(value);
}

}  // namespace

void RpcHeaders::AddMetadata(std::string_view name, std::string_view value) {
  if (name == "hasleader") {
    Keep(value, &has_leader);
  } else if (name == "client-api-version") {
    Keep(value, &client_api_version);
  } else if (name == "token") {
    Keep(value, &token);
  } else if (name == "authorization") {
    Keep(value, &authorization);
  } else if (name == "traceparent") {
    Keep(value, &traceparent);
  } else if (name == "tracestate") {
    Keep(value, &tracestate);
  } else if (name == "keel-snapshot-format") {
    Keep(value, &snapshot_format);
  } else if (name == "user-agent") {
    is_plain_grpc_cpp = value.starts_with("grpc-c++/");
  }
}

std::optional<absl::Duration> ParseTimeout(std::string_view text, size_t digits_max) {
  if (text.size() < 2 || text.size() > digits_max + 1) return std::nullopt;
  const std::optional<absl::Duration> unit = UnitOf(text.back());
  const std::string_view digits = text.substr(0, text.size() - 1);
  int64_t count = 0;
  // The number's parser would also take a sign and white space.
  if (!unit.has_value() || digits.find_first_not_of("0123456789") != std::string_view::npos ||
      !absl::SimpleAtoi(ToAbsl(digits), &count)) {
    return std::nullopt;
  }
  return *unit * count;
}

}  // namespace keel::server
