#pragma once

// Turns a request's timeline into the named stages that the slow log prints and traces export.

#include <string>
#include <string_view>
#include <vector>

#include "absl/time/time.h"
#include "server/store/member_activity.h"
#include "server/store/request_timeline.h"

namespace keel::server {

// The time spent on one activity, such as log syncs, during a stage. Activities may overlap.
struct StageDetail {
  static constexpr size_t kIntervalsMax = 4;

  std::string_view name;  // Points to a string literal.
  absl::Duration total;
  std::vector<TimeInterval> longest;  // The longest intervals (up to kIntervalsMax), longest first.
};

struct RequestStage {
  std::string_view name;  // Points to a string literal.
  TimeInterval interval;
  std::vector<StageDetail> details = {};
};

// Splits `request` into consecutive stages without gaps or overlaps. `activity` may be null.
std::vector<RequestStage> StagesOf(const RequestTimeline& timeline, TimeInterval request,
                                   const MemberActivity* activity);

// Returns a text such as "402.118ms".
std::string FormatMilliseconds(absl::Duration duration);
// Returns a text such as "admit=0.011ms raft=402.118ms(log_sync=398.002ms) ...".
std::string FormatStages(const std::vector<RequestStage>& stages);

}  // namespace keel::server
