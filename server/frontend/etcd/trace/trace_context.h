#pragma once

// W3C Trace Context: which trace a request belongs to, and whether it is sampled.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/random.h"
#include "server/transport/rpc/rpc_headers.h"

namespace keel::server {

struct TraceContext {
  std::string trace_id;        // 16 bytes, or empty if the request begins a new trace.
  std::string parent_span_id;  // 8 bytes, or empty if the request begins a new trace.
  std::string state;           // `tracestate`: printable ASCII, at most 512 bytes.
};

// Returns the trace context if the request is sampled, or nullopt. Follows the sampled flag of the `traceparent`
// header. If that header is missing or malformed, samples with probability `per_million` / 1,000,000.
std::optional<TraceContext> SampleRequest(const RpcHeaders& headers, int64_t per_million, Random* random);

}  // namespace keel::server
