#include "server/frontend/etcd/trace/slow_log.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/thread_name.h"
#include "base/timed_wait.h"

namespace keel::server {

SlowLog::SlowLog(const Options& options) : options_(options), thread_([this] { Run(); }) {}

void SlowLog::Add(absl::Duration took, absl::FunctionRef<RequestReport()> report) {
  absl::MutexLock lock(&mu_);
  if (lines_in_window_ < options_.lines_per_window) {
    ++lines_in_window_;
    pending_.push_back(report());
  } else {
    ++omitted_.count;
    omitted_.slowest = std::max(omitted_.slowest, took);
  }
}

void SlowLog::Stop() {
  {
    absl::MutexLock lock(&mu_);
    stopping_ = true;
  }
  if (thread_.joinable()) thread_.join();
}

void SlowLog::Run() {
  NameThread("slow log");
  absl::MutexLock lock(&mu_);
  for (bool last = false; !last;) {
    mu_.Await(absl::Condition(this, &SlowLog::HasWork));
    last = stopping_;
    WriteWindow();
    lines_in_window_ = pending_.size();
    const Omitted omitted = std::exchange(omitted_, {});
    if (omitted.count == 0) continue;
    mu_.Unlock();
    KEEL_LOG_WARN("slow requests were not logged", {{"count", omitted.count},
                                                    {"slowest", FormatMilliseconds(omitted.slowest)},
                                                    {"lines-per-window", options_.lines_per_window},
                                                    {"window", absl::FormatDuration(options_.window)}});
    mu_.Lock();
  }
}

void SlowLog::WriteWindow() {
  const absl::Time window_ends = Clock::Real().Now() + options_.window;
  do {
    const std::vector<RequestReport> reports = std::exchange(pending_, {});
    mu_.Unlock();
    for (const RequestReport& report : reports) WriteLine(report);
    mu_.Lock();
  } while (AwaitFor(&mu_, absl::Condition(this, &SlowLog::HasWork), window_ends - Clock::Real().Now()) && !stopping_);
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
