// Measures the cost that the slow log, traces and grpc_server_handling_seconds add to one put.

#include <benchmark/benchmark.h>

#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "base/clock.h"
#include "server/frontend/etcd/trace/otlp_encoding.h"
#include "server/frontend/etcd/trace/request_observer.h"
#include "server/frontend/ops/metrics/handling_durations.h"
#include "server/store/rights/needs.h"

namespace keel::server::request_timing {
namespace {

// Takes the extra timestamps that are needed to time the stages of one put.
RequestTimeline TimeOnePut(const ApplyTiming& applied) {
  RequestTimeline timeline;
  timeline.End(RequestTimeline::Stage::kAdmit, Clock::Real().Now());
  timeline.End(RequestTimeline::Stage::kProposal, Clock::Real().Now());
  timeline.apply = applied;
  return timeline;
}

void HandlingHistogram(benchmark::State& state) {
  HandlingDurations durations;
  absl::Duration took = absl::Microseconds(700);
  for ([[maybe_unused]] auto _ : state) {
    benchmark::DoNotOptimize(took);
    durations.Add(took);
  }
}
BENCHMARK(request_timing::HandlingHistogram);

// Measures the cost per put with tracing off, on the member that receives the request.
void TracingOffPerPut(benchmark::State& state) {
  const RequestObserver observer({}, "n1", nullptr);
  for ([[maybe_unused]] auto _ : state) {
    RequestTimeline timeline = TimeOnePut({.index = 7});
    benchmark::DoNotOptimize(timeline);
    benchmark::DoNotOptimize(observer.Wants(absl::Microseconds(700)));
  }
}
BENCHMARK(request_timing::TracingOffPerPut);

// Measures the fixed cost that every member pays to time one log sync and one apply batch.
void TracingOffPerBatch(benchmark::State& state) {
  const auto activity = std::make_unique<MemberActivity>();
  for ([[maybe_unused]] auto _ : state) {
    const absl::Time synced = Clock::Real().Now();
    activity->log_syncs.Add({.began = synced - absl::Microseconds(200), .ended = synced});
    const auto began = std::chrono::steady_clock::now();
    const absl::Duration took = absl::FromChrono(std::chrono::steady_clock::now() - began);
    const absl::Time applied = Clock::Real().Now();
    activity->apply_batches.Add({.began = applied - took, .ended = applied});
  }
}
BENCHMARK(request_timing::TracingOffPerBatch);

SampledRequest SampleOnePut() {
  static const auto& headers =
      *new RpcHeaders{.origin = std::make_shared<ClientOrigin>(ClientOrigin{.address = "10.0.0.7:51234"})};
  const Needs needs{.keys = {{Access::kWrite, "/registry/pods/ns007/pod-0000042"}}};
  const absl::Time now = Clock::Real().Now();
  const RequestTimeline timeline = TimeOnePut({.index = 7});
  const absl::Status status;
  return {.context = {},
          .report = ReportOf({.service = "etcdserverpb.KV",
                              .method = "Put",
                              .headers = headers,
                              .status = status,
                              .interval = {.began = now, .ended = now + absl::Milliseconds(1)},
                              .timeline = &timeline,
                              .needs = &needs},
                             nullptr)};
}

// Measures the cost of reporting a sampled put, on the thread that finishes the request.
void ReportSampledPut(benchmark::State& state) {
  for ([[maybe_unused]] auto _ : state) benchmark::DoNotOptimize(SampleOnePut());
}
BENCHMARK(request_timing::ReportSampledPut);

// Measures the cost of encoding sampled puts, on the export thread.
void EncodeSampledPuts(benchmark::State& state) {
  const std::vector<SampledRequest> batch(256, SampleOnePut());
  Random ids(1);
  for ([[maybe_unused]] auto _ : state) benchmark::DoNotOptimize(EncodeSpans({}, batch, absl::ZeroDuration(), &ids));
  state.SetItemsProcessed(state.iterations() * static_cast<int64_t>(batch.size()));
}
BENCHMARK(request_timing::EncodeSampledPuts);

}  // namespace
}  // namespace keel::server::request_timing
