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

// Writes one warning for each slow request, up to a limit per window; one more warning at the end of the window counts
// the requests beyond the limit. The lines are written in the background, because requests end on the threads of
// Raft, and the log's output may be as slow as the disk that the line reports. Thread-safe.
class SlowLog {
 public:
  struct Options {
    absl::Duration threshold;  // Only for the text of the lines.
    size_t lines_per_window = 10;
    absl::Duration window = absl::Seconds(10);  // Begins with the first slow request after the previous window.
  };

  explicit SlowLog(const Options& options) : options_(options) {}
  ~SlowLog() { Stop(); }

  // Calls `report` only if the request gets a line. Does not wait for the output.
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
  size_t lines_in_window_ ABSL_GUARDED_BY(mu_) = 0;  // Written and pending; bounds the tasks of `writer_`.
  Omitted omitted_ ABSL_GUARDED_BY(mu_);
  RunQueue writer_{"slow-log"};
};

}  // namespace keel::server
