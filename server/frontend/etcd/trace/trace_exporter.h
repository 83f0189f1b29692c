#pragma once

#include <cstddef>
#include <memory>

#include "absl/functional/function_ref.h"
#include "absl/time/time.h"
#include "base/url.h"
#include "server/frontend/etcd/trace/otlp_encoding.h"
#include "server/frontend/etcd/trace/trace_counters.h"

namespace keel::server {

// The exporter sends sampled requests to an OTLP collector over gRPC, one batch at a time, in the background. A request
// never waits for the collector: if the queue is full, its trace is dropped and counted. Thread-safe.
class TraceExporter {
 public:
  struct Options {
    Url collector;  // The connection does not use TLS.
    TraceResource resource;
    size_t queue_max = 4096;  // The most requests queued. Each takes about 1 KiB, and always less than 10 KiB.
    size_t batch_max = 256;   // The most requests per export. This fits collectors' default limit of 4 MiB.
    absl::Duration batch_delay = absl::Seconds(1);  // How long a batch that is not full waits for more.
    absl::Duration export_timeout = absl::Seconds(10);
    int attempts_max = 3;                           // A batch is retried only after errors that OTLP calls retryable.
    absl::Duration retry_delay = absl::Seconds(1);  // Doubles with each attempt.
    absl::Duration stop_timeout = absl::Seconds(1);
  };

  // `counters` outlives the exporter. Connects when the first batch is ready.
  static std::unique_ptr<TraceExporter> Start(const Options& options, TraceCounters* counters);
  virtual ~TraceExporter() = default;

  // Queues the result of request(), which is not called if the queue is full. Its times must come from Clock::Real().
  virtual void Add(absl::FunctionRef<SampledRequest()> request) = 0;

  // Sends what is queued, without retries and for at most Options::stop_timeout; drops the rest. Idempotent; blocks.
  virtual void Stop() = 0;
};

}  // namespace keel::server
