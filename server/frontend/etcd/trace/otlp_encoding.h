#pragma once

// Sampled requests as OTLP spans: a server span for each request, with a child for each of its stages.

#include <span>
#include <string>

#include "absl/time/time.h"
#include "base/random.h"
#include "server/frontend/etcd/trace/request_report.h"
#include "server/frontend/etcd/trace/trace_context.h"

namespace keel::server {

struct SampledRequest {
  TraceContext context;
  RequestReport report;
};

// Who exports the spans.
struct TraceResource {
  std::string service_name;
  std::string instance_id;  // Empty: not stated.
  std::string member_name;
};

// A serialized ExportRequest. `wall_offset` is the time of day minus the reports' monotonic time; `ids` makes the ids
// of spans and of new traces.
std::string EncodeSpans(const TraceResource& resource, std::span<const SampledRequest> requests,
                        absl::Duration wall_offset, Random* ids);

}  // namespace keel::server
