#include "raft/cpu_pressure.h"

#include <gtest/gtest.h>

#include <fstream>
#include <string>

#include "absl/strings/str_cat.h"
#include "tests/support/temp_dir.h"

namespace keel::raft {
namespace {

class CpuPressureTest : public testing::Test {
 protected:
  // 100 ms after the previous call.
  bool IsHighWith(const std::string& content) {
    std::ofstream(dir_ / "cpu") << content;
    now_ += absl::Milliseconds(100);
    return pressure_.IsHigh(now_);
  }
  static std::string Counter(int64_t micros) {
    return absl::StrCat("some avg10=0.01 avg60=16.80 avg300=39.64 total=", micros,
                        "\nfull avg10=0.00 avg60=0.00 avg300=0.00 total=0\n");
  }

  TempDir dir_;
  CpuPressure pressure_{dir_ / "cpu"};
  absl::Time now_;
};

TEST_F(CpuPressureTest, OnlyTheTimeSinceThePreviousCallCounts) {
  EXPECT_FALSE(IsHighWith(Counter(9'000'000'000)));
  EXPECT_TRUE(IsHighWith(Counter(9'000'060'000)));
  EXPECT_FALSE(IsHighWith(Counter(9'000'080'000)));
}

TEST_F(CpuPressureTest, WithoutACounterThePressureIsNeverHigh) {
  EXPECT_FALSE(pressure_.IsHigh(now_));  // No file.
  for (const char* content : {"", "some avg10=1.00\n", "some total=many\n", "full total=90000\n"}) {
    EXPECT_FALSE(IsHighWith(Counter(0)));
    EXPECT_FALSE(IsHighWith(content)) << content;
  }
}

}  // namespace
}  // namespace keel::raft
