#include "server/frontend/etcd/trace/request_report.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <memory>
#include <string>

#include "server/store/rights/needs.h"
#include "server/transport/rpc/rpc_headers.h"

namespace keel::server {
namespace {

using Stage = RequestTimeline::Stage;

absl::Time AtMs(int ms) { return absl::UnixEpoch() + absl::Milliseconds(ms); }
ApplyTiming::Instant SteadyAtMs(int ms) { return ApplyTiming::Instant(std::chrono::milliseconds(ms)); }

RequestTimeline TimelineOfWrite() {
  RequestTimeline timeline;
  timeline.End(Stage::kAdmit, AtMs(101));
  timeline.End(Stage::kProposal, AtMs(520));
  timeline.apply = {.index = 9,
                    .batch_entries = 2,
                    .batch_began = SteadyAtMs(500),
                    .execute_began = SteadyAtMs(502),
                    .execute_ended = SteadyAtMs(505),
                    .store_began = SteadyAtMs(506),
                    .store_ended = SteadyAtMs(513)};
  return timeline;
}

TEST(RequestStagesTest, AWriteIsDividedByTheTimesOfItsBatchAndOfWhatOverlappedItsWait) {
  const auto activity = std::make_unique<MemberActivity>();
  activity->log_syncs.Add({AtMs(10), AtMs(20)});    // Before the request.
  activity->log_syncs.Add({AtMs(90), AtMs(111)});   // In progress at the proposal.
  activity->log_syncs.Add({AtMs(111), AtMs(411)});  // The request's own sync.
  activity->log_syncs.Add({AtMs(501), AtMs(509)});  // After the request's wait.
  activity->apply_batches.Add({AtMs(450), AtMs(500)});
  activity->apply_batches.Add({AtMs(500), AtMs(515)});  // The request's own batch.
  EXPECT_EQ(FormatStages(StagesOf(TimelineOfWrite(), {AtMs(100), AtMs(522)}, activity.get())),
            "admit=1.000ms raft=399.000ms(log_sync=310.000ms,earlier_apply=50.000ms) apply=6.000ms(execute=3.000ms) "
            "store=7.000ms notify=7.000ms respond=2.000ms");
}

TEST(RequestStagesTest, AWriteThatTimedOutSpentItsTimeInRaft) {
  RequestTimeline timeline = TimelineOfWrite();
  timeline.apply = {};
  EXPECT_EQ(FormatStages(StagesOf(timeline, {AtMs(100), AtMs(520)}, nullptr)),
            "admit=1.000ms raft=419.000ms respond=0.000ms");
}

TEST(RequestStagesTest, ARefusedRequestHasOnlyItsAdmission) {
  EXPECT_EQ(FormatStages(StagesOf({}, {AtMs(100), AtMs(103)}, nullptr)), "admit=3.000ms");
}

TEST(RequestStagesTest, TimesOutsideTheRequestAreClamped) {
  RequestTimeline timeline = TimelineOfWrite();
  timeline.apply.batch_began = SteadyAtMs(1);
  timeline.apply.store_ended = SteadyAtMs(9000);
  EXPECT_EQ(
      FormatStages(StagesOf(timeline, {AtMs(100), AtMs(522)}, nullptr)),
      "admit=1.000ms raft=0.000ms apply=405.000ms(execute=3.000ms) store=16.000ms notify=0.000ms respond=0.000ms");
}

TEST(RequestStagesTest, AReadThatIsRetriedOftenStillHasAllItsTimeInStages) {
  RequestTimeline timeline;
  for (int i = 1; i <= 20; ++i) timeline.End(i % 2 == 1 ? Stage::kQueue : Stage::kRead, AtMs(i));
  const std::vector<RequestStage> stages = StagesOf(timeline, {AtMs(0), AtMs(20)}, nullptr);
  ASSERT_EQ(stages.size(), timeline.slots.size() + 1);
  EXPECT_EQ(stages[stages.size() - 2].interval, (TimeInterval{AtMs(7), AtMs(20)}));
}

TEST(RequestStagesTest, ADetailSumsWhatIsRememberedAndKeepsTheLongestIntervals) {
  const auto activity = std::make_unique<MemberActivity>();
  for (int i = 0; i < 2000; ++i) activity->log_syncs.Add({AtMs(10 * i), AtMs(10 * i + (i == 1500 ? 9 : 1))});
  RequestTimeline timeline;
  timeline.End(Stage::kReadIndex, AtMs(20000));
  const StageDetail detail = StagesOf(timeline, {AtMs(0), AtMs(20000)}, activity.get()).at(0).details.at(0);
  EXPECT_EQ(detail.total, absl::Milliseconds(BusyIntervals::kCapacity + 8));
  ASSERT_EQ(detail.longest.size(), StageDetail::kIntervalsMax);
  EXPECT_EQ(detail.longest[0], (TimeInterval{AtMs(15000), AtMs(15009)}));
}

RequestReport ReportWith(const Needs& needs) {
  return ReportOf(
      {.service = "s", .method = "m", .headers = {}, .status = absl::OkStatus(), .interval = {}, .needs = &needs},
      nullptr);
}

TEST(RequestReportTest, NamesTheFirstDistinctKeysAndCountsTheOthers) {
  const RequestReport report = ReportWith({.keys = {{Access::kRead, "a"},
                                                    {Access::kWrite, "a"},
                                                    {Access::kRead, "b/", "b0"},
                                                    {Access::kRead, "c d,[e)"},
                                                    {Access::kRead, "f", std::string_view("\0", 1)},
                                                    {Access::kRead, "g"},
                                                    {Access::kRead, "a"},
                                                    {Access::kRead, "h"}},
                                           .leases = {{Access::kWrite, 255}}});
  EXPECT_EQ(report.keys, R"(a [b/,b0) c\x20d\x2c\x5be\x29 [f,\x00))");
  EXPECT_EQ(report.keys_omitted, 2u);
  EXPECT_EQ(report.lease, "00000000000000ff");
}

TEST(RequestReportTest, TextsAreBoundedAndPrintable) {
  EXPECT_EQ(EscapeBounded("a b\n\x1b[2J\\\xff", 100), R"(a b\x0a\x1b[2J\x5c\xff)");
  EXPECT_EQ(EscapeBounded("abc", 3), "abc");
  const std::string long_key(100000, 'k');
  EXPECT_EQ(ReportWith({.keys = {{Access::kRead, long_key}}}).keys, std::string(128, 'k') + "...(+99872)");
}

}  // namespace
}  // namespace keel::server
