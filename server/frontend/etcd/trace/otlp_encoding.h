#pragma once

// Encodes sampled requests as OTLP spans: a server span for each request, with a child for each of its stages.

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

// Identifies the process that exports the spans.
struct TraceResource {
  std::string service_name;
  std::string instance_id;  // Omitted if empty.
  std::string member_name;
};

// Returns a serialized ExportRequest. Adding `wall_offset` converts the requests' monotonic times to wall-clock times.
// `ids` generates span and trace ids.
std::string EncodeSpans(const TraceResource& resource, std::span<const SampledRequest> requests,
                        absl::Duration wall_offset, Random* ids);

}  // namespace keel::server
