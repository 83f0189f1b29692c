#pragma once

#include <cstdint>
#include <string>

#include "absl/time/time.h"

namespace keel::server {

// Configures the slow-request log and distributed tracing.
struct TraceOptions {
  absl::Duration slow_request = absl::Milliseconds(300);  // --warning-unary-request-duration.
  bool enabled = false;                                   // --enable-distributed-tracing.
  std::string address = "localhost:4317";                 // The OTLP collector's address.
  std::string service_name = "etcd";
  std::string instance_id;
  int64_t samples_per_million = 0;
};

}  // namespace keel::server
