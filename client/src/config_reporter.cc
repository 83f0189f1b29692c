#include "client/src/config_reporter.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "base/timed_wait.h"
#include "keel/client.h"

namespace keel::client {
namespace {

constexpr absl::Duration kConfigReportTtl = absl::Seconds(10);
constexpr absl::Duration kConfigReportPause = absl::Seconds(2);

}  // namespace

ConfigReporter::ConfigReporter(Client& client, std::string prefix, std::function<void(const absl::Status&)> on_result)
    : client_(client),
      prefix_(std::move(prefix)),
      on_result_(std::move(on_result)),
      thread_([this](const std::stop_token& stop) { Run(stop); }) {}

ConfigReporter::~ConfigReporter() {
  thread_.request_stop();
  absl::MutexLock lock(&mu_);
  is_woken_ = true;
}

void ConfigReporter::Set(const records::ConfigReport& report) {
  absl::MutexLock lock(&mu_);
  if (std::exchange(wanted_, report) != report) is_woken_ = true;
}

void ConfigReporter::Run(const std::stop_token& stop) {
  std::optional<records::ConfigReport> stored;
  while (true) {
    absl::ReleasableMutexLock lock(&mu_);
    AwaitFor(&mu_, absl::Condition(&is_woken_), kConfigReportPause);
    is_woken_ = false;
    const std::optional<records::ConfigReport> report = wanted_;
    lock.Release();
    if (stop.stop_requested()) return;
    if (!report.has_value() || (report == stored && session_->alive())) continue;
    const absl::Status status = Store(*report, stop);
    stored = status.ok() ? report : std::nullopt;
    if (!stop.stop_requested()) on_result_(status);
  }
}

absl::Status ConfigReporter::Store(const records::ConfigReport& report, const std::stop_token& stop) {
  if (session_ == nullptr || !session_->alive()) {
    KEEL_ASSIGN_OR_RETURN(session_, Session::Open(client_, {.ttl = kConfigReportTtl, .cancel = stop}));
  }
  // The lease is part of the key, so that two processes of one name cannot hide each other's refusal.
  const std::string key =
      absl::StrCat(records::ReportsPrefix(prefix_), report.instance, "@", absl::Hex(session_->lease()));
  return client_.kv().Put(key, records::EncodeReport(report), {.lease = session_->lease()}, {.cancel = stop}).status();
}

}  // namespace keel::client
