#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>

#include "base/check.h"
#include "base/timed_wait.h"
#include "server/store/guard/delayed_refusals.h"
#include "server/store/guard/namespace_rates.h"
#include "tests/support/message_text.h"

namespace keel::server {
namespace {

class NamespaceRatesTest : public ::testing::Test {
 protected:
  NamespaceRatesTest() {
    for (const auto& [prefix, requests] : {std::pair("a/", 10), std::pair("b/", 3), std::pair("free/", 0)}) {
      api::Namespace definition;
      definition.set_prefix(prefix);
      definition.set_requests_per_second(requests);
      definition.set_watches_per_second(1);
      KEEL_CHECK_OK(book_.Put(definition));
    }
  }

  static Needs Reading(std::string_view key, std::string_view range_end = {}) {
    return {.keys = {{Access::kRead, key, range_end}}};
  }
  // Sends `count` requests, and returns how many are admitted.
  int Send(int count, const Needs& needs) {
    int admitted = 0;
    for (int i = 0; i < count; ++i) {
      const std::optional<NamespaceRates::Refusal> refusal = rates_.Admit(book_, needs, clock_.Now());
      admitted += refusal.has_value() ? 0 : 1;
      last_ = refusal.value_or(last_);
    }
    return admitted;
  }

  ManualClock clock_;
  storage::NamespaceBook book_;
  NamespaceRates rates_;
  NamespaceRates::Refusal last_;
};

TEST_F(NamespaceRatesTest, ABucketHoldsOneSecondAndRefillsEvenly) {
  EXPECT_EQ(Send(35, Reading("a/k")), 10);
  EXPECT_EQ(last_.status.message(),
            "keel: namespace \"a/\" exceeds its limit of 10 requests per second at this member by 25; slow down or "
            "have the limit raised");
  EXPECT_EQ(Send(1000, Reading("a0")) + Send(1000, Reading("free/k")), 2000);
  EXPECT_EQ(Send(5, Reading("b/k")), 3);
  clock_.Advance(absl::Milliseconds(250));
  EXPECT_EQ(Send(5, Reading("a/k")), 2);
  const api::NamespaceTraffic traffic = rates_.TrafficOf("a/", clock_.Now());
  EXPECT_EQ(MessageLine(traffic), "requests: 12 requests_last_second: 40 refused_requests: 28");
  clock_.Advance(absl::Hours(1));
  EXPECT_EQ(rates_.TrafficOf("a/", clock_.Now()).requests_last_second(), 0);
  EXPECT_EQ(Send(20, Reading("a/k")), 10);
}

TEST_F(NamespaceRatesTest, ARequestTakesOneTokenOfEachNamespaceOrNone) {
  Needs txn = Reading("a/", "a0");
  txn.keys.push_back({Access::kWrite, "b/k"});
  txn.keys.push_back({Access::kWrite, "a/k"});
  EXPECT_EQ(Send(8, txn), 3);
  EXPECT_THAT(std::string(last_.status.message()), ::testing::HasSubstr("\"b/\""));
  EXPECT_EQ(Send(20, Reading("a/k")), 7);
}

TEST_F(NamespaceRatesTest, AFloodDoesNotRefuseRangesThatReachBeyondItsNamespace) {
  EXPECT_EQ(Send(20, Reading("a/k")), 10);
  EXPECT_EQ(Send(1, Reading("a/", "a0")), 0);
  EXPECT_EQ(Send(1, Reading("a", "a0")), 1);
  EXPECT_EQ(Send(1, Reading("a/k", "c")), 1);
  EXPECT_EQ(Send(1, Reading("a/k", std::string_view("\0", 1))), 1);
}

TEST_F(NamespaceRatesTest, WatchesHaveABucketOfTheirOwn) {
  Needs watch = Reading("a/k");
  watch.creates_watch = true;
  EXPECT_EQ(Send(3, watch), 1);
  EXPECT_THAT(std::string(last_.status.message()), ::testing::HasSubstr("1 watches per second at this member by 2"));
  EXPECT_EQ(Send(10, Reading("a/k")), 10);
}

TEST_F(NamespaceRatesTest, RefusalsAreDueWithTheNextTokenAndSpacedUpToABound) {
  Send(11, Reading("a/k"));
  EXPECT_EQ(last_.due - clock_.Now(), absl::Milliseconds(100));
  Send(2, Reading("a/k"));
  EXPECT_EQ(last_.due - clock_.Now(), absl::Milliseconds(140));
  Send(1000, Reading("a/k"));
  EXPECT_EQ(last_.due - clock_.Now(), absl::Seconds(1));
}

TEST(DelayedRefusalsTest, HoldsRefusalsWithinItsBoundsUntilTheyAreDueOrItStops) {
  const Clock& clock = Clock::Real();
  std::atomic<int> answered = 0;
  DelayedRefusals refusals({.calls_max = 2, .request_bytes_max = 100}, &clock);
  const auto add = [&](size_t bytes) {
    refusals.Add(clock.Now() + absl::Hours(1), bytes, absl::AbortedError(""),
                 [&answered](const absl::Status& status) { answered += absl::IsAborted(status) ? 1 : 0; });
    return answered.load();
  };
  EXPECT_EQ(add(60), 0);
  EXPECT_EQ(add(60), 1);

  Notification soon;
  const absl::Time due = clock.Now() + absl::Milliseconds(20);
  refusals.Add(due, 40, absl::AbortedError(""), [&soon](const absl::Status&) { soon.Notify(); });
  ASSERT_TRUE(soon.WaitFor(absl::Seconds(60)));
  EXPECT_GE(clock.Now(), due);

  EXPECT_EQ(add(40), 1);
  EXPECT_EQ(add(0), 2);
  refusals.Stop();
  EXPECT_EQ(add(0), 5);
}

}  // namespace
}  // namespace keel::server
