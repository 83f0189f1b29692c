#include "server/frontend/etcd/trace/request_stages.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "base/string_view.h"

namespace keel::server {
namespace {

// Converts an instant to a time of Clock::Real().
absl::Time OnRealClock(ApplyTiming::Instant instant) {
  return absl::UnixEpoch() + absl::FromChrono(instant.time_since_epoch());
}

class StageBuilder {
 public:
  StageBuilder(TimeInterval request, const MemberActivity* activity)
      : reached_(request.began), end_(std::max(request.began, request.ended)), activity_(activity) {}

  void AddMark(const RequestTimeline::Mark& mark, const ApplyTiming& apply) {
    using enum RequestTimeline::Stage;
    switch (mark.stage) {
      case kAdmit:
        return Add("admit", mark.ended);
      case kProposal:
        return AddProposal(mark.ended, apply);
      case kCompaction:
        return Add("compaction", mark.ended);
      case kReadIndex:
        return AddWaitForRaft("read_index", mark.ended);
      case kQueue:
        return Add("queue", mark.ended);
      case kRead:
        return Add("read", mark.ended);
      case kHandle:
        return Add("handle", mark.ended);
    }
  }

  std::vector<RequestStage> Finish() && {
    // Adds the final stage. If there is no earlier stage, the request was refused during admission.
    Add(stages_.empty() ? "admit" : "respond", end_);
    return std::move(stages_);
  }

 private:
  void Add(std::string_view name, absl::Time ended) {
    const absl::Time began = std::exchange(reached_, std::clamp(ended, reached_, end_));
    stages_.push_back({.name = name, .interval = {.began = began, .ended = reached_}});
  }

  void AddDetail(std::string_view name, std::vector<TimeInterval> intervals) {
    if (intervals.empty()) return;
    absl::Duration total;
    for (const TimeInterval& interval : intervals) total += interval.length();
    const auto kept =
        intervals.begin() + static_cast<ptrdiff_t>(std::min(intervals.size(), StageDetail::kIntervalsMax));
    std::partial_sort(intervals.begin(), kept, intervals.end(),
                      [](const TimeInterval& a, const TimeInterval& b) { return a.length() > b.length(); });
    stages_.back().details.push_back({.name = name, .total = total, .longest = {intervals.begin(), kept}});
  }

  void AddWaitForRaft(std::string_view name, absl::Time ended) {
    Add(name, ended);
    if (activity_ == nullptr) return;
    const TimeInterval wait = stages_.back().interval;
    AddDetail("log_sync", activity_->log_syncs.Within(wait));
    AddDetail("earlier_apply", activity_->apply_batches.Within(wait));
  }

  void AddProposal(absl::Time ended, const ApplyTiming& apply) {
    if (apply.index == 0) return AddWaitForRaft("raft", ended);  // The proposal was refused or timed out.
    AddWaitForRaft("raft", OnRealClock(apply.batch_began));
    Add("apply", OnRealClock(apply.store_began));
    const TimeInterval batch = stages_.back().interval;
    AddDetail("execute", {{.began = std::clamp(OnRealClock(apply.execute_began), batch.began, batch.ended),
                           .ended = std::clamp(OnRealClock(apply.execute_ended), batch.began, batch.ended)}});
    Add("store", OnRealClock(apply.store_ended));
    Add("notify", ended);
  }

  absl::Time reached_;
  const absl::Time end_;
  const MemberActivity* const activity_;
  std::vector<RequestStage> stages_;
};

}  // namespace

std::vector<RequestStage> StagesOf(const RequestTimeline& timeline, TimeInterval request,
                                   const MemberActivity* activity) {
  StageBuilder builder(request, activity);
  for (const RequestTimeline::Mark& mark : timeline.marks()) builder.AddMark(mark, timeline.apply);
  return std::move(builder).Finish();
}

std::string FormatMilliseconds(absl::Duration duration) {
  return absl::StrFormat("%.3fms", absl::ToDoubleMilliseconds(duration));
}

std::string FormatStages(const std::vector<RequestStage>& stages) {
  std::string text;
  for (const RequestStage& stage : stages) {
    absl::StrAppend(&text, text.empty() ? "" : " ", ToAbsl(stage.name), "=",
                    FormatMilliseconds(stage.interval.length()));
    const char* separator = "(";
    for (const StageDetail& detail : stage.details) {
      absl::StrAppend(&text, std::exchange(separator, ","), ToAbsl(detail.name), "=", FormatMilliseconds(detail.total));
    }
    if (!stage.details.empty()) text.push_back(')');
  }
  return text;
}

}  // namespace keel::server
