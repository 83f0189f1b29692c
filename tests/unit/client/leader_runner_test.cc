#include "keel/leader_runner.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>

#include "keel/election.h"
#include "tests/unit/client/recipe_test_base.h"
#include "tests/unit/client/test_cluster.h"

namespace keel {
namespace {

using testing::AwaitKeys;
using testing::Connect;
using testing::CountKeys;

constexpr absl::Duration kSoon = absl::Seconds(30);

// A leader's task that runs until it is told to stop. It fails the test if two leaders run it at the same time.
class Work {
 public:
  void operator()(Leadership& leadership) {
    EXPECT_EQ(++leading_, 1);
    EXPECT_GT(leadership.election().fencing_token(), last_token_.exchange(leadership.election().fencing_token()));
    ++turns_;
    while (leadership.Pause(kSoon)) {
    }
    EXPECT_FALSE(leadership.holds());
    --leading_;
  }
  int turns() const { return turns_; }

 private:
  std::atomic<int> leading_ = 0;
  std::atomic<int> turns_ = 0;
  std::atomic<int64_t> last_token_ = 0;
};

TEST(LeaderRunnerTest, TheNextOneRunsWhenTheLeaderStops) {
  KEEL_START_CLUSTER(cluster, 1);
  const auto client = Connect(cluster->endpoints());
  Work work;
  const auto lead = [&work](Leadership& leadership) { work(leadership); };
  LeaderRunner first(*client, {.name = "work", .value = "first"}, lead);
  ASSERT_TRUE(first.AwaitLeadership(kSoon));
  LeaderRunner second(*client, {.name = "work", .value = "second"}, lead);
  AwaitKeys(*client, "work/", 2);
  EXPECT_FALSE(second.is_leader());
  first.Stop();
  EXPECT_FALSE(first.is_leader());
  ASSERT_TRUE(second.AwaitLeadership(kSoon));
  const auto leader = Election(*client, "work").Leader();
  ASSERT_TRUE(leader.ok()) << leader.status();
  EXPECT_EQ(leader->kv.value, "second");
  second.Stop();
  EXPECT_EQ(CountKeys(*client, "work/"), 0);
  EXPECT_EQ(work.turns(), 2);
}

TEST(LeaderRunnerTest, LeadsAgainAfterItsLeaseWasRevoked) {
  KEEL_START_CLUSTER(cluster, 1);
  const auto client = Connect(cluster->endpoints());
  Work work;
  LeaderRunner runner(*client, {.name = "work", .value = "me"}, [&work](Leadership& leadership) { work(leadership); });
  ASSERT_TRUE(runner.AwaitLeadership(kSoon));
  const auto leader = Election(*client, "work").Leader();
  ASSERT_TRUE(leader.ok()) << leader.status();
  ASSERT_TRUE(client->leases().Revoke(leader->kv.lease).ok());
  // The runner campaigns again with a new session and key.
  const absl::Time deadline = testing::Soon();
  while (work.turns() < 2 && absl::Now() < deadline) AwaitKeys(*client, "work/", 1);
  EXPECT_EQ(work.turns(), 2);
}

// A waiting runner leaves the queue at once.
TEST(LeaderRunnerTest, StopsWhileAnotherOneLeads) {
  KEEL_START_CLUSTER(cluster, 1);
  const auto client = Connect(cluster->endpoints());
  const auto session = testing::Open(*client);
  Election other(*client, *session, "work");
  ASSERT_TRUE(other.Campaign("other").ok());
  bool has_led = false;
  LeaderRunner runner(*client, {.name = "work", .value = "me"}, [&has_led](Leadership&) { has_led = true; });
  AwaitKeys(*client, "work/", 2);
  runner.Stop();
  EXPECT_EQ(CountKeys(*client, "work/"), 1);
  EXPECT_FALSE(has_led);
  EXPECT_TRUE(other.is_leader());
}

}  // namespace
}  // namespace keel
