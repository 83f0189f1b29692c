#include "benchmarks/keel_bench/histogram.h"

#include <gtest/gtest.h>

namespace keel::bench {
namespace {

TEST(HistogramTest, MergedPartsEqualTheWhole) {
  Histogram whole;
  Histogram fast;
  Histogram slow;
  for (int millis = 1; millis <= 1000; ++millis) {
    whole.Add(absl::Milliseconds(millis));
    (millis <= 900 ? fast : slow).Add(absl::Milliseconds(millis));
  }

  Histogram merged;
  merged.Merge(slow.TakeSnapshot());
  merged.Merge(fast.TakeSnapshot());

  EXPECT_EQ(merged.count(), 1000);
  EXPECT_EQ(merged.mean(), whole.mean());
  EXPECT_EQ(merged.max(), absl::Seconds(1));
  for (const double fraction : {0.5, 0.9, 0.99}) EXPECT_EQ(merged.Quantile(fraction), whole.Quantile(fraction));
}

}  // namespace
}  // namespace keel::bench
