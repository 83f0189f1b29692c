#include "server/cluster/durations.h"

#include <gtest/gtest.h>
#include <prometheus/histogram.h>

namespace keel::server {
namespace {

TEST(DurationsTest, AreCountedWhereTheLibraryCountsThem) {
  Durations<1000, 3> durations;
  EXPECT_EQ(durations.Bounds(), (std::vector<double>{0.001, 0.002, 0.004}));
  prometheus::Histogram moved(durations.Bounds());
  prometheus::Histogram observed(durations.Bounds());
  for (const absl::Duration bound : {absl::ZeroDuration(), absl::Milliseconds(1), absl::Milliseconds(2),
                                     absl::Milliseconds(3), absl::Milliseconds(4), absl::Hours(1)}) {
    for (const absl::Duration took : {bound, bound + absl::Nanoseconds(1)}) {
      durations.Add(took);
      observed.Observe(absl::ToDoubleSeconds(took));
    }
  }
  durations.MoveTo(&moved);
  durations.MoveTo(&moved);  // Nothing has come since.
  const auto got = moved.Collect().histogram;
  const auto want = observed.Collect().histogram;
  EXPECT_EQ(got.sample_count, want.sample_count);
  EXPECT_NEAR(got.sample_sum, want.sample_sum, 1e-6);
  ASSERT_EQ(got.bucket.size(), want.bucket.size());
  for (size_t i = 0; i < want.bucket.size(); ++i) {
    EXPECT_EQ(got.bucket[i].cumulative_count, want.bucket[i].cumulative_count) << want.bucket[i].upper_bound;
  }
}

}  // namespace
}  // namespace keel::server
