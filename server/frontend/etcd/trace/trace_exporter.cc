#include "server/frontend/etcd/trace/trace_exporter.h"

#include <algorithm>
#include <atomic>
#include <deque>
#include <iterator>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/synchronization/mutex.h"
#include "absl/time/clock.h"
#include "base/clock.h"
#include "base/job.h"
#include "base/log.h"
#include "base/string_view.h"
#include "base/timed_wait.h"
#include "proto/otlp/trace.pb.h"
#include "server/transport/net/client_io.h"
#include "server/transport/rpc/rpc_channel.h"

namespace keel::server {
namespace {

constexpr char kOtlpExportMethod[] = "/opentelemetry.proto.collector.trace.v1.TraceService/Export";
constexpr absl::Duration kExportWarningInterval = absl::Minutes(1);

bool IsRetryableExport(const absl::Status& status) {
  using enum absl::StatusCode;
  const absl::StatusCode code = status.code();
  return code == kCancelled || code == kDeadlineExceeded || code == kAborted || code == kOutOfRange ||
         code == kUnavailable || code == kDataLoss;
}

ClientConnection::Options CollectorConnectionOptions(absl::Duration export_timeout) {
  ClientConnection::Options options;
  options.message_bytes_max = 64u << 10;
  options.dial.timeout = export_timeout / 2;
  options.answer_timeout = export_timeout;
  // Pings rarely, because gRPC servers disconnect a client that pings more often than every five minutes. The export's
  // timeout detects a dead collector instead.
  options.ping_interval = absl::Minutes(10);
  return options;
}

class OtlpExporter final : public TraceExporter {
 public:
  OtlpExporter(Options options, TraceCounters* counters) : options_(std::move(options)), counters_(*counters) {
    job_.Start(Job::kUntilWoken);
  }
  ~OtlpExporter() override { OtlpExporter::Stop(); }

  void Add(absl::FunctionRef<SampledRequest()> request) override {
    // Reserves the queue slot first, so that the report is built outside the lock, and never for a dropped request.
    if (reserved_.fetch_add(1, std::memory_order_relaxed) >= options_.queue_max) {
      reserved_.fetch_sub(1, std::memory_order_relaxed);
      ++counters_.dropped_queue_full;
      return;
    }
    SampledRequest sampled = request();
    absl::MutexLock lock(&mu_);
    queue_.push_back(std::move(sampled));
    if (queue_.size() == 1) job_.Wake();
  }

  void Stop() override {
    {
      absl::MutexLock lock(&mu_);
      if (!std::exchange(stopping_, true)) give_up_at_ = Clock::Real().Now() + options_.stop_timeout;
    }
    job_.Stop();
    while (Step() != Job::kUntilWoken) continue;
    channel_.reset();
    io_.Stop();
  }

 private:
  absl::Duration Step() {
    const std::vector<SampledRequest> batch = NextBatch();
    if (batch.empty()) return Job::kUntilWoken;
    const absl::Status status = Export(batch);
    (status.ok() ? counters_.exported : counters_.dropped_export_failed) += batch.size();
    if (!status.ok()) Warn("cannot export traces; they are dropped", ToStd(status.message()));
    return absl::ZeroDuration();
  }

  // Waits up to batch_delay for a full batch and takes it. Returns an empty batch at once if nothing is queued.
  std::vector<SampledRequest> NextBatch() {
    const auto full = [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
      return stopping_ || queue_.size() >= options_.batch_max;
    };
    absl::MutexLock lock(&mu_);
    if (queue_.empty()) return {};
    AwaitFor(&mu_, absl::Condition(&full), options_.batch_delay);
    const auto end = queue_.begin() + static_cast<ptrdiff_t>(std::min(queue_.size(), options_.batch_max));
    std::vector<SampledRequest> batch(std::make_move_iterator(queue_.begin()), std::make_move_iterator(end));
    queue_.erase(queue_.begin(), end);
    reserved_.fetch_sub(batch.size(), std::memory_order_relaxed);
    return batch;
  }

  absl::Status Export(const std::vector<SampledRequest>& batch) {
    if (HasGivenUp()) return Stopping();
    const std::string message = EncodeSpans(options_.resource, batch, absl::Now() - Clock::Real().Now(), &ids_);
    absl::Duration delay = options_.retry_delay;
    for (int attempt = 1;; ++attempt, delay *= 2) {
      const absl::StatusOr<std::string> answer = Send(message);
      if (answer.ok()) {
        CountRejected(*answer);
        return absl::OkStatus();
      }
      channel_.reset();  // Drops the connection, which may have died silently.
      if (attempt >= options_.attempts_max || !IsRetryableExport(answer.status())) return answer.status();
      absl::MutexLock lock(&mu_);
      if (AwaitFor(&mu_, absl::Condition(&stopping_), delay)) return answer.status();
    }
  }

  absl::StatusOr<std::string> Send(const std::string& message) {
    if (!channel_.has_value()) {
      channel_.emplace(&io_, std::vector<Url>{options_.collector}, CollectorConnectionOptions(options_.export_timeout));
    }
    const std::shared_ptr<ClientCall> call =
        channel_->Ask(kOtlpExportMethod, message, Clock::Real().Now() + options_.export_timeout, [this](auto answer) {
          absl::MutexLock lock(&mu_);
          answer_ = std::move(answer);
        });
    const auto answered = [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) { return answer_.has_value(); };
    const auto woken = [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) { return answer_.has_value() || stopping_; };
    absl::MutexLock lock(&mu_);
    mu_.Await(absl::Condition(&woken));
    if (!answer_.has_value()) AwaitFor(&mu_, absl::Condition(&answered), give_up_at_ - Clock::Real().Now());
    // The answer is missing only if Stop() timed out. Exports then end, so that no later call receives this answer.
    abandoned_ = !answer_.has_value();
    return std::exchange(answer_, std::nullopt).value_or(Stopping());
  }

  bool HasGivenUp() {
    absl::MutexLock lock(&mu_);
    return abandoned_ || Clock::Real().Now() >= give_up_at_;
  }

  static absl::Status Stopping() { return absl::FailedPreconditionError("the member is stopping"); }

  void CountRejected(const std::string& answer) {
    otlp::ExportResponse response;
    if (!response.ParseFromString(answer) || response.partial_success().rejected_spans() <= 0) return;
    counters_.spans_rejected += static_cast<uint64_t>(response.partial_success().rejected_spans());
    Warn("the trace collector rejected spans", response.partial_success().error_message());
  }

  void Warn(std::string_view what, std::string_view why) {
    const absl::Time now = Clock::Real().Now();
    if (now - warned_at_ < kExportWarningInterval) return;
    warned_at_ = now;
    KEEL_LOG_WARN(what, {{"distributed-tracing-address", options_.collector.Target()},
                         {"error", EscapeBounded(why, RequestReport::kErrorBytesMax)}});
  }

  const Options options_;
  TraceCounters& counters_;
  std::atomic<size_t> reserved_ = 0;  // The slots of `queue_` that are filled or reserved.

  absl::Mutex mu_;
  std::deque<SampledRequest> queue_ ABSL_GUARDED_BY(mu_);
  std::optional<absl::StatusOr<std::string>> answer_ ABSL_GUARDED_BY(mu_);  // The answer to the call in progress.
  bool stopping_ ABSL_GUARDED_BY(mu_) = false;
  absl::Time give_up_at_ ABSL_GUARDED_BY(mu_) = absl::InfiniteFuture();

  ClientIo io_{"trace-io"};

  // Only the background job uses these fields.
  std::optional<RpcChannel> channel_;
  Random ids_{Random::EntropySeed()};
  absl::Time warned_at_ = absl::InfinitePast();
  bool abandoned_ = false;

  Job job_{"trace-export", [this] { return Step(); }};
};

}  // namespace

std::unique_ptr<TraceExporter> TraceExporter::Start(const Options& options, TraceCounters* counters) {
  return std::make_unique<OtlpExporter>(options, counters);
}

}  // namespace keel::server
