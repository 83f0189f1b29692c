#include "server/frontend/ops/metrics/handling_durations.h"

#include <gtest/gtest.h>

namespace keel::server {
namespace {

TEST(HandlingDurationsTest, CountsAsTheLibraryDoes) {
  HandlingDurations durations;
  prometheus::Histogram moved(HandlingDurations::Bounds());
  prometheus::Histogram observed(HandlingDurations::Bounds());
  for (const int64_t us : {0, 4999, 5000, 5001, 250000, 2500001, 10000000, 99000000}) {
    durations.Add(absl::Microseconds(us));
    observed.Observe(static_cast<double>(us) / 1e6);
  }
  durations.MoveTo(&moved);
  durations.MoveTo(&moved);  // Nothing is counted twice.
  const auto got = moved.Collect().histogram;
  const auto want = observed.Collect().histogram;
  ASSERT_EQ(got.bucket.size(), 12u);
  for (size_t i = 0; i < got.bucket.size(); ++i) {
    EXPECT_EQ(got.bucket[i].cumulative_count, want.bucket[i].cumulative_count) << got.bucket[i].upper_bound;
  }
  EXPECT_NEAR(got.sample_sum, want.sample_sum, 1e-6);
}

}  // namespace
}  // namespace keel::server
