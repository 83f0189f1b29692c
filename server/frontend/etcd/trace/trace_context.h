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
  std::string trace_id;        // 16 bytes; empty: the request begins a new trace.
  std::string parent_span_id;  // 8 bytes; empty with `trace_id`.
  std::string state;           // `tracestate`: printable ASCII, at most 512 bytes.
};

// The context of a request that is to be traced; nullopt: it is not. A valid `traceparent` decides by its sampled flag.
// Without one, `per_million` of a million requests are sampled. A malformed header counts as absent.
std::optional<TraceContext> SampleRequest(const RpcHeaders& headers, int64_t per_million, Random* random);

}  // namespace keel::server
