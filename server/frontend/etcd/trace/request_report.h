#pragma once

// The description of a request in the slow log and in traces. It never holds a value, a password or a token.

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "server/frontend/etcd/trace/request_stages.h"
#include "server/store/member_activity.h"
#include "server/store/request_timeline.h"

namespace keel::server {

struct Needs;
struct RpcHeaders;

// Describes a request that is about to be answered. It holds only references, so it is cheap to create.
struct FinishedRequest {
  std::string_view service;  // "etcdserverpb.KV"
  std::string_view method;   // "Put"
  const RpcHeaders& headers;
  const absl::Status& status;
  TimeInterval interval;
  const RequestTimeline* timeline = nullptr;  // Null for a stream.
  const Needs* needs = nullptr;  // Null for a stream, and for a request refused before its rights were checked.
  std::string_view user = {};    // The authenticated user, or empty.
  size_t request_bytes = 0;
  size_t response_bytes = 0;
  int64_t revision = 0;  // The response's revision, or zero.
};

// A loggable copy of a FinishedRequest. All texts are printable ASCII and bounded, whatever the client sent.
struct RequestReport {
  static constexpr size_t kKeysMax = 4;
  static constexpr size_t kKeyBytesMax = 128;  // Keys and user names are truncated to this size before escaping.
  static constexpr size_t kErrorBytesMax = 256;

  std::string service;
  std::string method;
  std::string user;
  std::string client_address;
  std::string keys;         // Separated by spaces; a range is "[key,range_end)".
  size_t keys_omitted = 0;  // The number of further keys that `keys` leaves out.
  std::string lease;        // The request's first lease id in hexadecimal, or empty if it has none.
  absl::StatusCode code = absl::StatusCode::kOk;
  std::string error;
  size_t request_bytes = 0;
  size_t response_bytes = 0;
  int64_t revision = 0;
  uint64_t log_index = 0;      // The log index of an applied write, or zero.
  uint64_t batch_entries = 0;  // The size of that write's apply batch, or zero.
  TimeInterval interval;
  std::vector<RequestStage> stages;  // Empty for a stream.
};

// `activity` may be null.
RequestReport ReportOf(const FinishedRequest& request, const MemberActivity* activity);

// Truncates `text` to `bytes_max` bytes, appending "...(+N)" if N bytes were cut. Escapes backslashes, bytes in
// `reserved`, and bytes outside printable ASCII as "\xNN".
std::string EscapeBounded(std::string_view text, size_t bytes_max, std::string_view reserved = "");

}  // namespace keel::server
