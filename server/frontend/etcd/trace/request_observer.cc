#include "server/frontend/etcd/trace/request_observer.h"

#include <atomic>
#include <optional>
#include <utility>

#include "base/check.h"
#include "base/log.h"
#include "base/random.h"
#include "base/url.h"
#include "server/frontend/etcd/methods.h"
#include "server/frontend/etcd/trace/trace_context.h"
#include "server/store/metrics.h"

namespace keel::server {
namespace {

std::unique_ptr<TraceExporter> StartExporter(const TraceOptions& options, const std::string& member_name,
                                             TraceCounters* counters) {
  if (!options.enabled) return nullptr;
  const absl::StatusOr<Url> collector = ParseEndpoint(options.address);
  KEEL_CHECK_OK(collector);  // Config::Validate() has checked the address.
  KEEL_LOG_INFO("distributed tracing enabled", {{"address", options.address},
                                                {"service-name", options.service_name},
                                                {"service-instance-id", options.instance_id},
                                                {"sampling-rate", options.samples_per_million}});
  return TraceExporter::Start({.collector = *collector,
                               .resource = {.service_name = options.service_name,
                                            .instance_id = options.instance_id,
                                            .member_name = member_name}},
                              counters);
}

}  // namespace

RequestObserver::RequestObserver(const TraceOptions& options, const std::string& member_name, Metrics* metrics)
    : options_(options),
      activity_(metrics == nullptr ? nullptr : metrics->activity()),
      slow_log_({.threshold = options.slow_request}),
      exporter_(StartExporter(options, member_name, counters_.get())) {
  if (metrics != nullptr) AddCounters(metrics);
}

void RequestObserver::Observe(const FinishedRequest& request) {
  const absl::Duration took = request.interval.length();
  const bool is_unary = request.timeline != nullptr;
  if (is_unary && took > options_.slow_request && !WaitsByDesign(request.service, request.method)) {
    ++counters_->slow_requests;
    slow_log_.Add(took, [&] { return ReportOf(request, activity_); });
  }
  if (exporter_ == nullptr) return;
  thread_local Random random(Random::EntropySeed());
  std::optional<TraceContext> context = SampleRequest(request.headers, options_.samples_per_million, &random);
  if (!context.has_value()) return;
  exporter_->Add([&, &sampled = *context] {
    return SampledRequest{.context = std::move(sampled), .report = ReportOf(request, activity_)};
  });
}

void RequestObserver::Stop() {
  slow_log_.Stop();
  if (exporter_ != nullptr) exporter_->Stop();
}

void RequestObserver::AddCounters(Metrics* metrics) const {
  const auto add = [&](const char* name, const char* help, std::atomic<uint64_t> TraceCounters::* counter) {
    metrics->AddSeries(
        {.name = name, .help = help, .kind = Metrics::Series::Kind::kCounter, .value = [counters = counters_, counter] {
           return static_cast<double>(*counters.*counter);
         }});
  };
  add("keel_slow_requests_total", "Unary requests that took longer than --warning-unary-request-duration.",
      &TraceCounters::slow_requests);
  if (exporter_ == nullptr) return;
  add("keel_traces_exported_total", "Sampled requests whose spans the collector has received.",
      &TraceCounters::exported);
  add("keel_traces_queue_full_total", "Sampled requests that were dropped because the export queue was full.",
      &TraceCounters::dropped_queue_full);
  add("keel_traces_export_failed_total", "Sampled requests that were dropped because their export failed.",
      &TraceCounters::dropped_export_failed);
  add("keel_trace_spans_rejected_total", "Spans that the collector has received and rejected.",
      &TraceCounters::spans_rejected);
}

}  // namespace keel::server
