#pragma once

// What the slow log and traces say about a request. Never a value, a password or a token.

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

// A request that is about to be answered. Borrows everything, so that making one for every request is cheap.
struct FinishedRequest {
  std::string_view service;  // "etcdserverpb.KV"
  std::string_view method;   // "Put"
  const RpcHeaders& headers;
  const absl::Status& status;
  TimeInterval interval;
  const RequestTimeline* timeline = nullptr;  // Null for a stream.
  const Needs* needs = nullptr;               // Null for a stream, and for a request that was refused unexamined.
  std::string_view user = {};                 // Authenticated; empty: none.
  size_t request_bytes = 0;
  size_t response_bytes = 0;
  int64_t revision = 0;  // Of the response; 0: it has none.
};

// Owns its data. All texts are printable ASCII and bounded, whatever the client sent.
struct RequestReport {
  static constexpr size_t kKeysMax = 4;
  static constexpr size_t kKeyBytesMax = 128;  // Before escaping; also of a user name.
  static constexpr size_t kErrorBytesMax = 256;

  std::string service;
  std::string method;
  std::string user;
  std::string client_address;
  std::string keys;         // Separated by spaces; a range is "[key,range_end)".
  size_t keys_omitted = 0;  // Further mentions of keys that are not in `keys`.
  std::string lease;        // The first lease that the request names, in hexadecimal; empty: none.
  absl::StatusCode code = absl::StatusCode::kOk;
  std::string error;
  size_t request_bytes = 0;
  size_t response_bytes = 0;
  int64_t revision = 0;
  uint64_t log_index = 0;      // Of a write that was applied; else 0.
  uint64_t batch_entries = 0;  // Likewise.
  TimeInterval interval;
  std::vector<RequestStage> stages;  // Empty for a stream.
};

// `activity` may be null.
RequestReport ReportOf(const FinishedRequest& request, const MemberActivity* activity);

// At most `bytes_max` bytes of `text`, followed by "...(+N)" when N more were cut off. A byte that is not printable
// ASCII, a backslash, or one of `reserved` becomes "\xNN".
std::string EscapeBounded(std::string_view text, size_t bytes_max, std::string_view reserved = "");

}  // namespace keel::server
