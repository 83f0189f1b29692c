// Upgrades the members of a released version one at a time, and downgrades them again, under client traffic. While the
// versions are mixed, each takes a turn as leader, and every kind of peer call is made from one version to the other.
//
// The new program is the keeld that was built with this test; KEEL_UPGRADE_TO names another one:
//
//   KEEL_UPGRADE_TO=/elsewhere/keeld scripts/test --all upgrade
//
// released.h finds the released programs.

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>

#include <cstdlib>
#include <iostream>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "tests/cluster/end_to_end/member_change_fixture.h"
#include "tests/compat/upgrade/released.h"
#include "tests/compat/upgrade/traffic.h"
#include "tools/local_cluster/metric.h"

namespace keel::test {
namespace {

using ::testing::HasSubstr;

constexpr absl::Duration kUpgradePatience = absl::Seconds(60);
// This allows for one election, which begins one to two seconds after the leader's last message.
constexpr absl::Duration kElection = absl::Seconds(3);
constexpr int kMembers = 3;

std::string NewKeeld() {
  const char* const named = std::getenv("KEEL_UPGRADE_TO");
  return named == nullptr ? KEELD_PATH : named;
}

class RollingUpgradeTest : public MemberChangeTest, public ::testing::WithParamInterface<std::string> {
 protected:
  void SetUp() override {
    if (GetParam().empty()) GTEST_SKIP() << "there are no released programs: see tests/compat/upgrade/released.h";
    const auto old = UnpackKeeld(GetParam(), dir_.path());
    ASSERT_TRUE(old.ok()) << old.status();
    old_ = *old;
    if (const auto ran = tools::RunCommand({.argv = {old_, "--version"}}); ran.ok() && ran->exit_code == 127) {
      GTEST_SKIP() << "built for another system: " << ran->err;
    }
    auto cluster = tools::LocalCluster::Create(
        {.keeld = old_,
         .dir = dir_.path(),
         .members = kMembers,
         // Enable all corruption checks, and allow membership changes even if a peer has only just connected.
         .extra_flags = {"--compact-hash-check-time=200ms", "--corrupt-check-time=300ms",
                         "--experimental-initial-corrupt-check=true", "--strict-reconfig-check=false"}});
    ASSERT_TRUE(cluster.ok()) << cluster.status();
    cluster_ = std::make_unique<tools::LocalCluster>(*std::move(cluster));
    ASSERT_TRUE(cluster_->StartAll().ok());
    WaitHealthy();
    runs_.assign(kMembers, old_);
  }

  // Stops a member with SIGTERM, and restarts it on the same data with the program `keeld`.
  void Replace(int member, const std::string& keeld) {
    cluster_->Signal(member, SIGTERM);
    EXPECT_EQ(ExitOf(member), 128 + SIGTERM);
    const size_t log_before = LogOf(member).size();
    cluster_->SetProgram(member, keeld);
    runs_[member] = keeld;
    ASSERT_TRUE(cluster_->Start(member).ok());
    ASSERT_TRUE(Healthy(member, kUpgradePatience));
    EXPECT_THAT(LogOf(member).substr(log_before), HasSubstr("\"peers-compared\":2"));
  }

  // Retries `call` until it succeeds, because a leader change may make it fail.
  template <typename Call>
  void ExpectOk(const char* what, Call call) {
    absl::Status status;
    EXPECT_TRUE(Eventually([&] {
      status = call();
      return status.ok();
    })) << what
        << ": " << status;
  }

  // Grants a lease through one member, and expects that every other member knows it and can renew it.
  void ExpectLeasesEverywhere(Client& client, const CallOptions& asked) {
    LeaseId lease = 0;
    ExpectOk("grant", [&] {
      const auto granted = client.leases().Grant(absl::Seconds(60), {}, asked);
      if (granted.ok()) lease = granted->id;
      return granted.status();
    });
    for (int i = 0; i < kMembers; ++i) {
      const CallOptions there{.endpoint = cluster_->endpoint(i)};
      ExpectOk("renewal", [&] {
        const auto renewed = client.leases().KeepAliveOnce(lease, there);
        EXPECT_TRUE(!renewed.ok() || renewed->ttl_seconds == 60);
        return renewed.status();
      });
      ExpectOk("time to live", [&] {
        const auto left = client.leases().TimeToLive(lease, {}, there);
        EXPECT_TRUE(!left.ok() || left->ttl_seconds > 0);
        return left.status();
      });
    }
    ExpectOk("revocation", [&] { return client.leases().Revoke(lease, asked).status(); });
  }

  // Waits until the leader has compared the members' state hashes, and expects no mismatch.
  void ExpectComparisons(Client& client, int leader) {
    const auto count = [&](const char* what) {
      return tools::ReadMetric(cluster_->endpoint(leader), absl::StrCat("keel_state_hash_", what, "_total"))
          .value_or(0);
    };
    const double before = count("comparisons");
    EXPECT_TRUE(Eventually([&] {
      MakeLeader(client, leader);  // A leader with a slow disk hands over by itself.
      return count("comparisons") >= before + 4;
    })) << "members are not compared";
    EXPECT_EQ(count("mismatches"), 0);
  }

  // Adds an empty member that runs `keeld`, expects it to install a snapshot and become a voter, and removes it.
  void ExpectNewcomer(Client& client, const std::string& keeld, const CallOptions& asked) {
    const int newcomer = Grow(client, {.keeld = keeld, .call = asked});
    EXPECT_TRUE(Healthy(newcomer, kUpgradePatience));
    EXPECT_THAT(LogOf(newcomer), HasSubstr("installed a snapshot"));
    EXPECT_TRUE(Eventually([&] { return absl::StrContains(LogOf(newcomer), "\"voters\":4"); })) << "it has no vote";
    const uint64_t id = IdOf(client, newcomer);
    const auto removed = Insist([&] { return client.cluster().Remove(id, asked); });
    EXPECT_TRUE(removed.ok()) << removed.status();
    EXPECT_EQ(ExitOf(newcomer), 0);
  }

  // Exercises the calls between members while `leader` leads.
  void ExpectCooperation(Client& client, int leader, bool with_newcomer) {
    SCOPED_TRACE(absl::StrCat(cluster_->name(leader), " leads"));
    MakeLeader(client, leader);
    // Requests go to a follower, preferably one of the other version.
    int follower = (leader + 1) % kMembers;
    if (runs_[follower] == runs_[leader]) follower = (leader + 2) % kMembers;
    const CallOptions asked{.endpoint = cluster_->endpoint(follower)};
    ExpectLeasesEverywhere(client, asked);
    ExpectComparisons(client, leader);
    if (with_newcomer) ExpectNewcomer(client, runs_[follower], asked);
  }

  std::string old_;
  const std::string new_ = NewKeeld();
  std::vector<std::string> runs_;  // The program that each member runs.
};

TEST_P(RollingUpgradeTest, ClientsGoOnWhileMembersAreReplacedAndBackAgain) {
  std::vector<std::string> endpoints;
  endpoints.reserve(kMembers);
  for (int i = 0; i < kMembers; ++i) endpoints.push_back(cluster_->endpoint(i));
  Traffic traffic(endpoints);
  // This data makes a snapshot of many chunks.
  for (int i = 0; i < 40; ++i) {
    const auto put =
        traffic.client().kv().Put(absl::StrCat("big/", i), std::string(200000, static_cast<char>('a' + i)));
    ASSERT_TRUE(put.ok()) << put.status();
  }
  traffic.writers().ForgetGaps();
  for (const std::string& keeld : {new_, old_}) {
    for (int i = 0; i < kMembers; ++i) {
      SCOPED_TRACE(absl::StrCat(cluster_->name(i), " becomes ", keeld));
      const absl::Time begin = absl::Now();
      ASSERT_NO_FATAL_FAILURE(Replace(i, keeld));
      // Let the replaced member lead, then the next one. Adding a member is slow, so it is tested only when i is 0.
      for (const int leader : {i, (i + 1) % kMembers}) {
        ExpectCooperation(traffic.client(), leader, /*with_newcomer=*/i == 0);
      }
      ASSERT_TRUE(traffic.writers().AwaitMore(100)) << "writes do not go on";
      ASSERT_TRUE(traffic.readers().AwaitMore(kMembers, 10)) << "a member does not answer reads";
      traffic.lock().ExpectHeld();
      std::cout << cluster_->name(i) << " became " << keeld << " in " << absl::Now() - begin << "\n";
    }
  }
  const absl::Duration gap = traffic.writers().longest_gap();
  std::cout << "longest time without an accepted write: " << gap << "\n";
  EXPECT_LT(gap, kElection);
  traffic.ExpectNothingLost();
  const auto alarms = traffic.client().maintenance().Alarms();
  ASSERT_TRUE(alarms.ok()) << alarms.status();
  EXPECT_TRUE(alarms->alarms.empty());
}

INSTANTIATE_TEST_SUITE_P(From, RollingUpgradeTest, ::testing::ValuesIn(VersionsOrNone()),
                         [](const auto& from) { return from.param.empty() ? "nothing" : from.param; });

}  // namespace
}  // namespace keel::test
