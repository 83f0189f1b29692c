#pragma once

#include <cstddef>
#include <memory>

#include "absl/functional/function_ref.h"
#include "absl/time/time.h"
#include "base/url.h"
#include "server/frontend/etcd/trace/otlp_encoding.h"
#include "server/frontend/etcd/trace/trace_counters.h"

namespace keel::server {

// Sends sampled requests to an OTLP collector over gRPC, one batch at a time, from threads of its own. A request never
// waits for the collector: what does not fit into the queue is dropped and counted. Thread-safe.
class TraceExporter {
 public:
  struct Options {
    Url collector;  // Without TLS.
    TraceResource resource;
    size_t queue_max = 4096;  // Requests; a report has 1 KiB as a rule, and less than 10 KiB.
    size_t batch_max = 256;   // Requests; stays below the 4 MiB that collectors accept by default.
    absl::Duration batch_delay = absl::Seconds(1);  // How long a batch that is not full waits for more.
    absl::Duration export_timeout = absl::Seconds(10);
    int attempts_max = 3;                           // For one batch, when the error is one that OTLP calls retryable.
    absl::Duration retry_delay = absl::Seconds(1);  // Doubles with each attempt.
    absl::Duration stop_timeout = absl::Seconds(1);
  };

  // `counters` outlives the exporter. Connects when the first batch is ready.
  static std::unique_ptr<TraceExporter> Start(const Options& options, TraceCounters* counters);
  virtual ~TraceExporter() = default;

  // Calls `request` only if the queue has room. The times in the report are by Clock::Real().
  virtual void Add(absl::FunctionRef<SampledRequest()> request) = 0;

  // Sends what is queued, without retries and for at most Options::stop_timeout; drops the rest. Idempotent; blocks.
  virtual void Stop() = 0;
};

}  // namespace keel::server
