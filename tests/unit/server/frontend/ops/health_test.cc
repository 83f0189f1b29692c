#include "server/frontend/ops/health.h"
#include <gtest/gtest.h>
#include "server/frontend/ops/metrics/metrics.h"
#include "storage/state/apply_batch.h"
#include "tests/unit/server/store/one_member.h"

namespace keel::server {
namespace {

TEST(ReadinessTest, APromotionCountsOnlyOnceItIsApplied) {
  class OneMember one({.others = {{.id = 2, .name = "m2"}}});  // Its Raft node always lists member 1 as a voter.
  const std::unique_ptr<Metrics> metrics = CreateMetrics(MetricsDetail::kBasic, absl::Seconds(1));
  Member member = *one.member();
  member.metrics = metrics.get();
  const auto probe_after = [&](const storage::StoredMembership& applied) {
    storage::ApplyBatch batch = one.store().BeginBatch();
    batch.BeginEntry({.index = one.store().applied().index + 1, .term = 1});
    batch.SetMembership(applied, {});
    batch.EndEntry();
    EXPECT_TRUE(batch.Commit().ok());
    std::string lines;
    HealthChecks(&member).Probe(ProbeKind::kReady, {ProbeCheck::kNonLearner}, {},
                                [&lines](const ProbeResult& result) { lines = result.lines; });
    return lines;
  };
  EXPECT_EQ(probe_after({.voters = {2}, .learners = {1}}), "[-]non_learner failed: not supported for learner\n");
  EXPECT_EQ(probe_after({.voters = {1, 2}}), "[+]non_learner ok\n");
}

TEST(ReadinessTest, ALeaderIsNotReadyWhileItsExpiryIsStuck) {
  class OneMember one;
  const std::unique_ptr<Metrics> metrics = CreateMetrics(MetricsDetail::kBasic, absl::Seconds(1));
  Member member = *one.member();
  member.metrics = metrics.get();
  const auto is_ready_after = [&](int seconds) {
    one.clock().Advance(absl::Seconds(seconds));
    bool is_ready = false;
    HealthChecks(&member).Probe(ProbeKind::kReady, ChecksOf(ProbeKind::kReady), {"linearizable_read"},
                                [&is_ready](const ProbeResult& result) { is_ready = result.ok; });
    return is_ready;
  };
  one.Grant(5, 60);
  ASSERT_TRUE(Eventually([&] { return one.leases().Find(storage::LeaseId(5)).has_value(); }));
  one.node().SetDropping(true);
  EXPECT_TRUE(is_ready_after(65));
  EXPECT_FALSE(is_ready_after(10));
  one.node().SetDropping(false);
  EXPECT_TRUE(Eventually([&] { return is_ready_after(1); }));
}

}  // namespace
}  // namespace keel::server
