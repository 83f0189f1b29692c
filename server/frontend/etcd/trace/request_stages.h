#pragma once

// Turns a request's timeline into the named stages that the slow log prints and traces export.

#include <string>
#include <string_view>
#include <vector>

#include "absl/time/time.h"
#include "server/store/member_activity.h"
#include "server/store/request_timeline.h"

namespace keel::server {

// One kind of work that went on during a stage. Kinds may overlap each other.
struct StageDetail {
  static constexpr size_t kIntervalsMax = 4;

  std::string_view name;  // A literal.
  absl::Duration total;
  std::vector<TimeInterval> longest;  // At most kIntervalsMax of the intervals in `total`, longest first.
};

struct RequestStage {
  std::string_view name;  // A literal.
  TimeInterval interval;
  std::vector<StageDetail> details = {};
};

// The stages follow each other without gap or overlap and cover `request` exactly. `activity` may be null.
std::vector<RequestStage> StagesOf(const RequestTimeline& timeline, TimeInterval request,
                                   const MemberActivity* activity);

// "402.118ms"
std::string FormatMilliseconds(absl::Duration duration);
// "admit=0.011ms raft=402.118ms(log_sync=398.002ms) ..."
std::string FormatStages(const std::vector<RequestStage>& stages);

}  // namespace keel::server
