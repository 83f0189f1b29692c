#include "server/frontend/etcd/trace/slow_log.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/clock.h"
#include "base/log.h"

namespace keel::server {

void SlowLog::Add(absl::Duration took, absl::FunctionRef<RequestReport()> report) {
  absl::MutexLock lock(&mu_);
  if (lines_in_window_ < options_.lines_per_window) {
    if (++lines_in_window_ == 1) writer_.RunAfter(options_.window, [this] { EndWindow(); });
    writer_.Run([this, line = report()] { WriteLine(line); });
  } else {
    ++omitted_.count;
    omitted_.slowest = std::max(omitted_.slowest, took);
  }
}

void SlowLog::Stop() {
  writer_.Stop();
  EndWindow();
}

void SlowLog::EndWindow() {
  absl::ReleasableMutexLock lock(&mu_);
  lines_in_window_ = 0;
  const Omitted omitted = std::exchange(omitted_, {});
  lock.Release();
  if (omitted.count == 0) return;
  KEEL_LOG_WARN("slow requests were not logged", {{"count", omitted.count},
                                                  {"slowest", FormatMilliseconds(omitted.slowest)},
                                                  {"lines-per-window", options_.lines_per_window},
                                                  {"window", absl::FormatDuration(options_.window)}});
}

void SlowLog::WriteLine(const RequestReport& report) const {
  KEEL_LOG_WARN("slow request", {{"took", FormatMilliseconds(report.interval.length())},
                                 {"expected-duration", absl::FormatDuration(options_.threshold)},
                                 {"request", absl::StrCat(report.service, "/", report.method)},
                                 {"user", report.user},
                                 {"remote", report.client_address},
                                 {"keys", report.keys},
                                 {"keys-omitted", report.keys_omitted},
                                 {"lease", report.lease},
                                 {"request-bytes", report.request_bytes},
                                 {"response-bytes", report.response_bytes},
                                 {"revision", report.revision},
                                 {"error", report.error},
                                 {"stages", FormatStages(report.stages)}});
}

}  // namespace keel::server
