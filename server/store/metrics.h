#pragma once

// Counters and gauges under the names that etcd's dashboards and alerts query (docs/compatibility.md, "Metrics").

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "server/cluster/peer/snapshot_observer.h"

namespace keel::server {

struct Member;
struct MemberActivity;
struct OperationCounts;

enum class RpcKind { kUnary, kServerStream, kBidiStream };
// What one turn of sending to a watch stream took along: all that was there.
struct WatchTurn {
  uint64_t events = 0;
  bool answers = false;  // Watchers created and cancelled. Else, without events: progress.
};

enum class MetricsDetail { kBasic, kExtensive };  // --metrics; extensive adds latency histograms for streams.

// Thread-safe; recording costs a lookup and an atomic add.
class Metrics {
 public:
  virtual ~Metrics() = default;

  // One RPC from start to end. `service` as in "etcdserverpb.KV", `method` as in "Put".
  virtual void RpcStarted(std::string_view service, std::string_view method, RpcKind kind) = 0;
  virtual void RpcHandled(std::string_view service, std::string_view method, RpcKind kind, absl::StatusCode code,
                          absl::Duration took) = 0;
  // Unary RPCs that have started and are not handled yet.
  virtual int64_t CallsInProgress() const = 0;
  // One message of an RPC, in either direction; a unary RPC has one each.
  virtual void MessageReceived(std::string_view /*service*/, std::string_view /*method*/, size_t /*bytes*/) {}
  virtual void MessageSent(std::string_view /*service*/, std::string_view /*method*/, size_t /*bytes*/) {}
  // One RPC of a client of this version, which may be empty.
  virtual void ClientCalled(RpcKind /*kind*/, std::string_view /*api_version*/) {}
  // A client's stream ended because of what it sent. `api` as in "watch".
  virtual void StreamRefused(std::string_view /*api*/) {}
  // A transaction that only reads, and so is not applied, has been executed; `ranges`: how many that were.
  virtual void TxnRead(int /*ranges*/, bool /*ok*/, absl::Duration /*took*/) {}
  virtual void WatchSent(const WatchTurn& /*turn*/, absl::Duration /*took*/) {}
  // A linearizable read has been told whether it may go on.
  virtual void ReadIndexEnded(bool /*ok*/, absl::Duration /*took*/) {}
  virtual void LogSynced(absl::Duration wrote, absl::Duration synced, size_t bytes) = 0;
  // See ApplyObserver.
  virtual void Executed(std::string_view /*op*/, bool /*ok*/, absl::Duration /*took*/) {}
  virtual void Committed(const OperationCounts& /*operations*/, absl::Duration /*took*/) {}
  virtual void BatchApplied(absl::Duration /*took*/) {}
  virtual void LeaseGranted(int64_t /*ttl*/) {}
  virtual void SnapshotInstalling(bool /*now*/) {}
  // This leader has promoted a learner, or has been asked to and has not.
  virtual void LearnerPromoted(const absl::Status& /*result*/) {}
  // The state was made durable as a whole.
  virtual void StateSaved(absl::Duration /*took*/) {}
  // One step of removing compacted history; `ended`: how long all of it took, when that was the last one.
  virtual void HistoryRemoved(absl::Duration /*took*/, std::optional<absl::Duration> /*ended*/) {}
  // A peer has answered.
  virtual void PeerAnswered(uint64_t /*member_id*/, absl::Duration /*took*/) {}
  // Those of snapshots between members; null: nobody counts them.
  virtual SnapshotObserver* snapshots() { return nullptr; }
  // When the log was written and batches were applied lately; null: not recorded.
  virtual const MemberActivity* activity() const { return nullptr; }
  virtual void LeaderChanged(bool has_leader, bool is_leader) = 0;
  virtual void HealthChecked(bool ok) = 0;
  // One check of a probe, e.g. "readyz", "linearizable_read".
  virtual void ProbeChecked(std::string_view /*probe*/, std::string_view /*check*/, bool /*ok*/) {}

  // The values that sources report for one Render(). A series that is not reported is absent from that page.
  using Labels = std::map<std::string, std::string>;
  class Scrape {
   public:
    virtual ~Scrape() = default;
    virtual void Gauge(const std::string& name, const std::string& help, double value, const Labels& labels = {}) = 0;
    virtual void Counter(const std::string& name, const std::string& help, double value, const Labels& labels = {}) = 0;
  };
  // Every Render() calls `source`, so what it borrows must outlive the last scrape. The three functions below are short
  // forms of this one.
  virtual void AddSource(const std::function<void(Scrape&)>& /*source*/) {}

  // A series without labels whose value Render() reads from its owner.
  struct Series {
    enum class Kind { kGauge, kCounter };

    std::string name;
    std::string help;
    Kind kind = Kind::kGauge;
    std::function<double()> value;
  };
  void AddSeries(const Series& series) {
    AddSource([series](Scrape& scrape) {
      if (series.kind == Series::Kind::kGauge) return scrape.Gauge(series.name, series.help, series.value());
      scrape.Counter(series.name, series.help, series.value());
    });
  }
  void AddCounter(const std::string& name, const std::string& help, const std::atomic<uint64_t>* count) {
    AddSource([=](Scrape& scrape) { scrape.Counter(name, help, static_cast<double>(*count)); });
  }
  // Adds a gauge that tells its facts in labels. It is 1 while there are labels, and otherwise 0.
  void AddInfo(const std::string& name, const std::string& help, const std::function<Labels()>& labels) {
    AddSource([=](Scrape& scrape) {
      const Labels now = labels();
      scrape.Gauge(name, help, now.empty() ? 0 : 1, now);
    });
  }

  // Prometheus text format 0.0.4. Gauges are read off `member` now.
  virtual std::string Render(const Member& member) = 0;
};

}  // namespace keel::server
