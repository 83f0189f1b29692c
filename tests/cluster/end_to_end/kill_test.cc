// Members that die without warning: no acknowledged write is lost, and all members end with the same state.

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>

#include <iostream>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/random.h"
#include "keel/client.h"
#include "tests/cluster/end_to_end/fixture.h"
#include "tests/cluster/end_to_end/writers.h"
#include "tests/support/seed.h"

namespace keel::test {
namespace {

class KillTest : public ClusterTest {};

TEST_F(KillTest, KillingTheLeaderUnderWritesLosesNothingAcknowledged) {
  StartCluster();
  auto client = Connect();
  Writers writers(*client, 4);
  for (int round = 0; round < 3; ++round) {
    SCOPED_TRACE(absl::StrCat("round ", round));
    const size_t before = writers.acknowledged_count();
    const absl::Time deadline = absl::Now() + absl::Seconds(60);
    while (writers.acknowledged_count() < before + 200 && absl::Now() < deadline) {
      absl::SleepFor(absl::Milliseconds(5));
    }
    ASSERT_GE(writers.acknowledged_count(), before + 200) << "writes do not go on";
    const int leader = Leader();
    cluster_->Kill(leader);
    ASSERT_TRUE(cluster_->Start(leader).ok());
  }
  WaitHealthy();
  writers.Stop();
  ExpectAllPresent(*client, writers.acknowledged());
  ExpectSameState(*client);
}

TEST_F(KillTest, KillingEveryMemberAtOnceLosesNothingAcknowledged) {
  StartCluster();
  auto client = Connect();
  Writers writers(*client, 4);
  const absl::Time deadline = absl::Now() + absl::Seconds(60);
  while (writers.acknowledged_count() < 500 && absl::Now() < deadline) absl::SleepFor(absl::Milliseconds(5));
  for (int i = 0; i < cluster_->size(); ++i) cluster_->Kill(i);
  ASSERT_TRUE(cluster_->StartAll().ok());
  WaitHealthy();
  writers.Stop();
  EXPECT_GE(writers.acknowledged_count(), 500u);
  ExpectAllPresent(*client, writers.acknowledged());
  ExpectSameState(*client);
}

// Paused members keep their record of renewals, unlike restarted ones.
TEST_F(KillTest, AnOutageOfTheQuorumDoesNotCountAgainstALease) {
  static constexpr absl::Duration kTtl = absl::Seconds(100);
  static constexpr absl::Duration kOutage = absl::Seconds(5);
  StartCluster(3, {"--heartbeat-interval=50", "--election-timeout=500"});
  auto client = Connect();
  for (const bool pauses_leader : {false, true}) {
    SCOPED_TRACE(pauses_leader ? "the leader and a follower are paused" : "both followers are paused");
    const int first = Leader() + (pauses_leader ? 0 : 1);
    const auto lease = client->leases().Grant(kTtl);
    ASSERT_TRUE(lease.ok()) << lease.status();
    const absl::Time renewed = absl::Now();
    ASSERT_TRUE(client->leases().KeepAliveOnce(lease->id).ok());
    for (const int member : {first, first + 1}) cluster_->Signal(member % 3, SIGSTOP);
    absl::SleepFor(kOutage);
    for (const int member : {first, first + 1}) cluster_->Signal(member % 3, SIGCONT);
    WaitHealthy();
    const auto left = client->leases().TimeToLive(lease->id);
    ASSERT_TRUE(left.ok()) << left.status();
    // The members take up to a second to notice, and the answer is rounded down.
    const absl::Duration counted_max = absl::Now() - renewed - kOutage + absl::Seconds(2);
    EXPECT_GE(absl::Seconds(left->ttl_seconds), kTtl - counted_max);
  }
}

TEST_F(KillTest, AMemberThatStartsWithoutAQuorumTellsTheRevisionOfItsLog) {
  StartCluster();
  const int member = Leader();
  auto client = Connect(cluster_->endpoint(member));
  for (int i = 0; i < 20; ++i) ASSERT_TRUE(client->kv().Put("k", "v").ok());
  for (int i = 0; i < cluster_->size(); ++i) cluster_->Kill(i);
  ASSERT_TRUE(cluster_->Start(member).ok());
  absl::StatusOr<StatusResponse> status;
  ASSERT_TRUE(Eventually([&] { return (status = client->maintenance().Status(cluster_->endpoint(member))).ok(); }));
  // Only a quorum knows that the last put, at revision 21, was committed.
  EXPECT_GE(status->header.revision, 20);
  EXPECT_THAT(status->errors, testing::Contains(testing::HasSubstr("the member is starting")));
}

// What a member had not flushed is replayed from its log once it has heard from the others. Until then it may not answer:
// neither with an old value, nor to a watch from now on with old changes.
TEST_F(KillTest, AMemberThatStartsAgainDoesNotShowThePast) {
  StartCluster();
  auto client = Connect();
  const std::string value(4096, 'x');
  int64_t last = 0;
  for (int i = 0; i < 1000; ++i) {
    const auto put = client->kv().Put("k", absl::StrCat(i, value));
    ASSERT_TRUE(put.ok()) << put.status();
    last = put->header.revision;
  }
  for (const int member : {(Leader() + 1) % 3, Leader()}) {
    SCOPED_TRACE(cluster_->name(member));
    cluster_->Kill(member);
    ASSERT_TRUE(cluster_->Start(member).ok());
    const CallOptions there{.endpoint = cluster_->endpoint(member)};
    absl::StatusOr<RangeResponse> first = absl::UnavailableError("not asked yet");
    const absl::Time deadline = absl::Now() + absl::Seconds(60);
    while (!first.ok() && absl::Now() < deadline) first = client->kv().Get("k", {.serializable = true}, there);
    ASSERT_TRUE(first.ok()) << first.status();
    EXPECT_GE(first->header.revision, last);
    ASSERT_EQ(first->kvs.size(), 1u);
    EXPECT_EQ(first->kvs[0].mod_revision, last);
  }
}

TEST_F(KillTest, FollowerThatFellBehindTheLogGetsASnapshot) {
  StartCluster(3, {"--snapshot-catchup-entries=10"});
  auto client = Connect();
  const int follower = (Leader() + 1) % 3;
  cluster_->Kill(follower);
  // More than the state keeps in memory, so that it is flushed and the log behind it is dropped.
  const std::string value(200 * 1024, 'x');
  for (int i = 0; i < 250; ++i) {
    auto put = client->kv().Put(absl::StrCat("big/", i), value);
    ASSERT_TRUE(put.ok()) << put.status();
  }
  ASSERT_TRUE(cluster_->Start(follower).ok());
  WaitHealthy();
  ExpectSameState(*client);
  // It did not come by the log: the member says so itself.
  std::string log = cluster_->LogTails(1 << 20);
  EXPECT_NE(log.find("snapshot"), std::string::npos);
  // And it goes on by the log from there.
  ASSERT_TRUE(client->kv().Put("after", "1").ok());
  ExpectSameState(*client);
}

// Members die at any moment, one after the other and again before they have caught up, while history is compacted and
// the states are compared.
TEST_F(KillTest, ALoopOfKillsUnderLoadKeepsStatesEqual) {
  StartCluster(3, {"--snapshot-catchup-entries=50", "--compact-hash-check-time=100ms", "--compaction-batch-limit=100"});
  const uint64_t seed = TestSeed();
  SCOPED_TRACE(seed);
  Random random(seed);
  auto client = Connect();
  Writers writers(*client, 4);
  constexpr int kKills = 20;
  for (int kill = 0; kill < kKills; ++kill) {
    SCOPED_TRACE(absl::StrCat("kill ", kill));
    absl::SleepFor(absl::Milliseconds(random.Between(0, 400)));
    const int member = static_cast<int>(random.Below(3));
    cluster_->Kill(member);
    if (random.Chance(0.3)) absl::SleepFor(absl::Milliseconds(random.Between(0, 500)));
    ASSERT_TRUE(cluster_->Start(member).ok());
    ASSERT_TRUE(Healthy(member, absl::Seconds(60))) << cluster_->name(member) << " did not come back";
    if (kill % 4 == 3) {
      const auto now = client->kv().Get("none");
      ASSERT_TRUE(now.ok()) << now.status();
      // It may fail like any write while a leader dies.
      (void)client->kv().Compact(std::max<int64_t>(1, now->header.revision - 200));
    }
  }
  const absl::Time deadline = absl::Now() + absl::Seconds(60);
  const size_t before = writers.acknowledged_count();
  while (writers.acknowledged_count() < before + 200 && absl::Now() < deadline) absl::SleepFor(absl::Milliseconds(5));
  writers.Stop();
  EXPECT_GE(writers.acknowledged_count(), before + 200) << "writes do not go on";
  ExpectAllPresent(*client, writers.acknowledged());
  ExpectSameState(*client);
  const auto alarms = client->maintenance().Alarms();
  ASSERT_TRUE(alarms.ok());
  EXPECT_TRUE(alarms->alarms.empty()) << "a member's running hash differs";
  std::cout << kKills << " kills, " << writers.acknowledged_count() << " acknowledged writes checked\n";
}

TEST_F(KillTest, MinorityStillReadsSerializablyAndRefusesWrites) {
  StartCluster(3, {"--election-timeout=500"});
  auto client = Connect();
  ASSERT_TRUE(client->kv().Put("k", "v").ok());
  ExpectSameState(*client);
  cluster_->Kill(0);
  cluster_->Kill(1);
  auto stale = client->kv().Get("k", {.serializable = true}, {.endpoint = cluster_->endpoint(2)});
  ASSERT_TRUE(stale.ok()) << stale.status();
  EXPECT_EQ(stale->kvs.at(0).value, "v");
  auto fresh = client->kv().Get("k", {}, {.timeout = absl::Seconds(2), .endpoint = cluster_->endpoint(2)});
  EXPECT_FALSE(fresh.ok());
  // Long enough for the client to ask the members why there is no answer.
  auto put = client->kv().Put("k", "w", {}, {.timeout = absl::Seconds(3), .endpoint = cluster_->endpoint(2)});
  EXPECT_EQ(put.status().code(), absl::StatusCode::kDeadlineExceeded);
  EXPECT_THAT(std::string(put.status().message()),
              ::testing::HasSubstr("the cluster has no leader: " + cluster_->endpoint(2) + " answers but knows none"));
}

}  // namespace
}  // namespace keel::test
