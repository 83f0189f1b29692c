#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/functional/function_ref.h"
#include "absl/synchronization/mutex.h"
#include "absl/time/time.h"
#include "base/run_queue.h"
#include "server/frontend/etcd/trace/request_report.h"

namespace keel::server {

// Logs a warning for each slow request, up to a limit per time window, and then one summary of those suppressed. It
// writes in the background, so that slow log output cannot block the Raft threads. Thread-safe.
class SlowLog {
 public:
  struct Options {
    absl::Duration threshold;  // Appears in the log line. The caller decides which requests are slow.
    size_t lines_per_window = 10;
    absl::Duration window = absl::Seconds(10);  // Begins with the first slow request after the previous window.
  };

  explicit SlowLog(const Options& options) : options_(options) {}
  ~SlowLog() { Stop(); }

  // Logs a slow request in the background. Does not call `report` if the rate limit suppresses the line.
  void Add(absl::Duration took, absl::FunctionRef<RequestReport()> report);

  // Writes what is pending. Idempotent; blocks.
  void Stop();

 private:
  struct Omitted {
    uint64_t count = 0;
    absl::Duration slowest;
  };

  void EndWindow();
  void WriteLine(const RequestReport& report) const;

  const Options options_;
  absl::Mutex mu_;
  // Counts written and pending lines, which bounds the queue of `writer_`.
  size_t lines_in_window_ ABSL_GUARDED_BY(mu_) = 0;
  Omitted omitted_ ABSL_GUARDED_BY(mu_);
  RunQueue writer_{"slow-log"};
};

}  // namespace keel::server
