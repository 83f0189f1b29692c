#pragma once

// What a call's headers say, as far as anybody here wants to know.

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/time/time.h"
#include "server/transport/net/client_origin.h"

namespace keel::server {

struct RpcHeaders {
  std::string path;  // "/etcdserverpb.KV/Put"
  std::optional<absl::Duration> timeout;
  std::shared_ptr<const ClientOrigin> origin;  // Null: not known.

  // Metadata; the first one of a name counts.
  std::optional<std::string> has_leader;
  std::optional<std::string> client_api_version;
  std::optional<std::string> token;
  std::optional<std::string> authorization;
  std::optional<std::string> traceparent;  // W3C Trace Context.
  std::optional<std::string> tracestate;
  std::optional<std::string> snapshot_format;  // "keel-snapshot-format"
  // The user agent is that of gRPC's C++ library, without an application's name in front.
  bool is_plain_grpc_cpp = false;

  // One that is metadata; others are ignored.
  void AddMetadata(std::string_view name, std::string_view value);
};

// "100m" and the like: digits, at most so many, and a unit. nullopt: it is none.
std::optional<absl::Duration> ParseTimeout(std::string_view text, size_t digits_max = 8);

}  // namespace keel::server
