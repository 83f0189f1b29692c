#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <deque>
#include <string_view>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "server/cluster/durations.h"
#include "server/frontend/ops/metrics/handling_durations.h"
#include "server/frontend/ops/metrics/registry.h"
#include "server/frontend/ops/metrics/two_names.h"
#include "server/store/metrics.h"

namespace keel::server {

class Proposer;
struct EtcdMethod;

// RPCs by service, method and code: every one of the catalogue from the start, at 0, so that rate() and absent() work.
// Those outside it are only counted as in progress. Thread-safe; recording costs a lookup and an atomic add.
class RpcMetrics {
 public:
  // `ranges` counts those that have been read; both outlive this.
  RpcMetrics(MetricRegistry* registry, MetricsDetail detail, TwoNames* ranges);

  void Started(std::string_view service, std::string_view method, RpcKind kind);
  void Received(std::string_view service, std::string_view method, size_t bytes);
  void Sent(std::string_view service, std::string_view method, size_t bytes);
  void Handled(std::string_view service, std::string_view method, RpcKind kind, absl::StatusCode code,
               absl::Duration took);
  // A transaction that needed no proposal.
  void TxnRead(bool ok, absl::Duration took) { txn_reads_[ok].Add(took); }

  // Brings the histograms up to date whose times come together elsewhere: here, and in `proposer`.
  void ShowTimes(Proposer* proposer);

  // Unary ones.
  int64_t in_progress() const { return in_progress_.load(std::memory_order_acquire); }

 private:
  static constexpr size_t kCodes = 17;
  using RangeDurations = Durations<100, 20>;  // Of etcd_server_range_duration_seconds.

  // One method's series of grpc_server_handling_seconds.
  struct Handling {
    HandlingDurations durations;
    prometheus::Histogram* histogram = nullptr;
  };

  struct Rpc {
    prometheus::Counter* started = nullptr;
    prometheus::Counter* received = nullptr;
    prometheus::Counter* sent = nullptr;
    HandlingDurations* seconds = nullptr;  // For streams and calls that wait by design: extensive only.
    bool is_range = false;                 // Range and RangeStream.
    // Of what is called now and then, and takes its time.
    prometheus::Histogram* occasional = nullptr;
    prometheus::Gauge* in_flight = nullptr;
    std::array<prometheus::Counter*, kCodes> handled{};
  };

  void Add(const EtcdMethod& method, MetricsDetail detail);
  void AddOccasionalTimes();
  void ShowRequests(const char* type, std::array<RequestDurations, 2>* times);
  const Rpc* Find(std::string_view service, std::string_view method) const;

  MetricRegistry& registry_;
  TwoNames& ranges_;
  prometheus::Family<prometheus::Counter>& started_;
  prometheus::Family<prometheus::Counter>& handled_;
  prometheus::Family<prometheus::Counter>& received_;
  prometheus::Family<prometheus::Counter>& sent_;
  prometheus::Family<prometheus::Histogram>& seconds_;
  prometheus::Family<prometheus::Histogram>& request_seconds_;
  prometheus::Family<prometheus::Histogram>& range_seconds_;
  prometheus::Counter& client_received_;
  prometheus::Counter& client_sent_;
  prometheus::Counter& proposals_failed_;
  absl::flat_hash_map<std::pair<absl::string_view, absl::string_view>, Rpc> rpcs_;  // Fixed after construction.
  std::deque<Handling> handling_;  // Likewise.
  std::atomic<int64_t> in_progress_{0};
  // By whether they succeeded.
  std::array<RangeDurations, 2> range_durations_;
  std::array<RequestDurations, 2> range_requests_;
  std::array<RequestDurations, 2> txn_reads_;
};

}  // namespace keel::server
