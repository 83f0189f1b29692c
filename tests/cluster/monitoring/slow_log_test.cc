#include "server/frontend/etcd/trace/slow_log.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_split.h"
#include "base/log.h"
#include "tests/cluster/end_to_end/fixture.h"

namespace keel::server {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

class SlowLogTest : public test::ClusterTest {
 protected:
  void SetUp() override { ASSERT_TRUE(ConfigureLog({.outputs = {dir_.path() + "/log"}}).ok()); }
  void TearDown() override { ASSERT_TRUE(ConfigureLog({}).ok()); }

  std::vector<std::string> Lines() const { return absl::StrSplit(Read("log"), '\n', absl::SkipEmpty()); }

  // Reports a request that took `ms` milliseconds, and returns whether it is logged.
  static bool Add(SlowLog* log, int ms) {
    bool reported = false;
    log->Add(absl::Milliseconds(ms), [&] {
      reported = true;
      RequestReport report;
      report.interval.ended += absl::Milliseconds(ms);
      return report;
    });
    return reported;
  }
};

TEST_F(SlowLogTest, RequestsBeyondTheLimitAreCountedAndTheCountIsWrittenAtTheStop) {
  SlowLog log({.threshold = absl::Milliseconds(300), .lines_per_window = 2, .window = absl::Hours(1)});
  EXPECT_THAT((std::vector<bool>{Add(&log, 301), Add(&log, 302), Add(&log, 900), Add(&log, 400), Add(&log, 500)}),
              ElementsAre(true, true, false, false, false));
  log.Stop();
  EXPECT_THAT(Lines(), testing::UnorderedElementsAre(
                           HasSubstr(R"("msg":"slow request","took":"301.000ms","expected-duration":"300ms")"),
                           HasSubstr(R"("took":"302.000ms")"),
                           HasSubstr(R"("msg":"slow requests were not logged","count":3,"slowest":"900.000ms")")));
}

TEST_F(SlowLogTest, TheEndOfAWindowWritesTheCountAndAllowsLinesAgain) {
  SlowLog log({.threshold = absl::Milliseconds(300), .lines_per_window = 1, .window = absl::Milliseconds(20)});
  while (Add(&log, 301)) {
  }
  // The log must write the count of suppressed lines without waiting for another request.
  ASSERT_TRUE(Eventually([&] { return absl::StrContains(Read("log"), R"("count":1,)"); }));
  EXPECT_TRUE(Add(&log, 302));
}

}  // namespace
}  // namespace keel::server
