#pragma once

#include <memory>
#include <string>

#include "absl/time/time.h"
#include "server/frontend/etcd/trace/request_report.h"
#include "server/frontend/etcd/trace/slow_log.h"
#include "server/frontend/etcd/trace/trace_counters.h"
#include "server/frontend/etcd/trace/trace_exporter.h"
#include "server/frontend/etcd/trace/trace_options.h"

namespace keel::server {

class Metrics;

// Hands finished requests to the slow log and, when tracing is on, the sampled ones to the exporter. Both decisions are
// made when the request has ended. Thread-safe; never waits for a disk or the network.
class RequestObserver {
 public:
  // Registers the observer's counters with `metrics`, which must be null or outlive the observer.
  RequestObserver(const TraceOptions& options, const std::string& member_name, Metrics* metrics);

  // Returns false if Observe() would ignore a request of this duration.
  bool Wants(absl::Duration took) const { return took > options_.slow_request || exporter_ != nullptr; }
  void Observe(const FinishedRequest& request);

  // Flushes pending log lines and traces, blocking for about a second at most. Idempotent.
  void Stop();

 private:
  void AddCounters(Metrics* metrics) const;

  const TraceOptions options_;
  const MemberActivity* const activity_;  // May be null.
  const std::shared_ptr<TraceCounters> counters_ = std::make_shared<TraceCounters>();
  SlowLog slow_log_;
  const std::unique_ptr<TraceExporter> exporter_;  // Null: tracing is off.
};

}  // namespace keel::server
