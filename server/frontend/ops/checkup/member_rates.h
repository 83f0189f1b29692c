#pragma once

// Computes members' rates and latencies from two samples of their metrics. Does no I/O.

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "server/frontend/ops/checkup/metrics_page.h"

namespace keel {

// A sample holds the metrics of one endpoint at one time.
struct MemberSample {
  std::string endpoint;
  absl::Time taken;  // When the sample was taken, on the monotonic clock.
  absl::StatusOr<MetricsPage> metrics = absl::UnknownError("not asked");
};

// The activity of one member between two samples.
struct MemberRates {
  std::string endpoint;
  std::string error;  // If this is set, the member could not be asked and the fields below are unknown.
  bool leader = false;
  bool has_leader = false;
  double reads_per_second = 0;   // The Range requests that this member executed.
  double writes_per_second = 0;  // The puts and deletes that this member applied, including those in transactions.
  double request_p50_seconds = 0;
  double request_p99_seconds = 0;
  double fsync_p99_seconds = 0;
  double lag = 0;  // The highest commit index of any member, minus this member's applied index.
  double db_bytes = 0;
  double db_in_use_bytes = 0;
  double quota_bytes = 0;
  double watchers = 0;
  double cpu_share = 0;  // 1.0 is one full core.
  double resident_bytes = 0;
};

// `before` and `now` must list the same endpoints in the same order. A member without an earlier sample gets zero
// rates.
std::vector<MemberRates> RatesBetween(const std::vector<MemberSample>& before, const std::vector<MemberSample>& now);

}  // namespace keel
