#include "server/layers/discovery/services/service_guard.h"

#include <gtest/gtest.h>

#include <ctime>

#include "absl/strings/str_cat.h"
#include "client/src/service_instances.h"
#include "tests/unit/server/store/one_member.h"

namespace keel::server {
namespace {

// Instance n of the service "web" uses lease id n, with a TTL of 30 s.
class ServiceGuardTest : public ::testing::Test {
 protected:
  void SetUp() override { Renew({-1}); }  // This dummy renewal waits until the lease keeper acts as leader.

  static std::string Endpoint(int n) { return absl::StrCat("web/host:", n); }
  static std::string Catalog(int n) { return absl::StrCat("/keel/services/web/host:", n); }

  void Register(int n, const RegisterOptions& options = {}, std::vector<std::string> keys = {},
                const std::string& prefix = "") {
    const ServiceInstance instance{.address = absl::StrCat("host:", n)};
    keys.push_back(Endpoint(n));
    member_.Grant(n, 30);
    member_.Put(prefix + Endpoint(n), client::InstanceToJson(instance), n);
    member_.Put(prefix + Catalog(n), client::CatalogToJson("web", instance, options, keys), n);
  }
  void RegisterAll(int count, const RegisterOptions& options = {}) {
    for (int n = 1; n <= count; ++n) Register(n, options);
  }
  void Renew(const std::vector<int>& leases) {
    for (const int id : leases) {
      const Awaited<bool> done;
      member_.leases().Renew(storage::LeaseId(id), absl::InfiniteFuture(),
                             [done](const auto& ttl) { done.Set(ttl.ok()); });
      ASSERT_TRUE(done.Get());
    }
  }
  // Advances the clock, and renews the leases in `alive` every 5 s.
  void Pass(int seconds, const std::vector<int>& alive = {}) {
    for (; seconds > 0; seconds -= 5) {
      member_.clock().Advance(absl::Seconds(std::min(seconds, 5)));
      Renew(alive);
      Renew({-1});
    }
  }
  // Waits for `condition` while advancing the manual clock, because the lease keeper sleeps on that clock between
  // steps.
  template <typename Condition>
  void Await(Condition condition) {
    ASSERT_TRUE(Eventually([&] {
      member_.clock().Advance(absl::Milliseconds(2));
      return condition();
    }));
  }
  void AwaitEnd(int lease) {
    Await([&] { return !member_.store().Lease(storage::LeaseId(lease)).has_value(); });
  }
  // Returns a character for each of the first `count` instances: l (live), R (retained after its lease expired), -
  // (gone), or ? (its endpoint key and catalog key disagree).
  std::string States(int count, const std::string& prefix = "") {
    const storage::ReadView view = member_.store().View();
    const auto state = [&](const std::string& key) {
      const absl::StatusOr<std::string> value = view.Value(prefix + key);
      return !value.ok() ? '-' : value->find(kRetainedMark) == std::string::npos ? 'l' : 'R';
    };
    std::string states;
    for (int n = 1; n <= count; ++n) states += state(Endpoint(n)) == state(Catalog(n)) ? state(Catalog(n)) : '?';
    return states;
  }

  OneMember member_;
};

TEST_F(ServiceGuardTest, RetainsAMassExpiryWithoutAGapAndOnlyForItsTime) {
  RegisterAll(3, {.retain_max = absl::Seconds(100)});
  Pass(31);
  for (const int lease : {1, 2, 3}) AwaitEnd(lease);
  EXPECT_EQ(States(3), "RRR");
  EXPECT_EQ(member_.store().View().Find(Endpoint(1)).value().value().version, 2);  // The key was never deleted.
  Pass(80);
  EXPECT_EQ(States(3), "RRR");
  Pass(25);
  Await([&] { return States(3) == "---"; });
}

TEST_F(ServiceGuardTest, LetsTheShareItselfExpire) {
  RegisterAll(4);
  Pass(31, {3, 4});
  for (const int lease : {1, 2}) AwaitEnd(lease);
  EXPECT_EQ(States(4), "--ll");
}

TEST_F(ServiceGuardTest, LetsAnOnlyInstanceExpire) {
  Register(1);
  Pass(31);
  AwaitEnd(1);
  EXPECT_EQ(States(1), "-");
}

TEST_F(ServiceGuardTest, AShareOfOneSwitchesItOff) {
  RegisterAll(2, {.guard_share = 1});
  Pass(31);
  for (const int lease : {1, 2}) AwaitEnd(lease);
  EXPECT_EQ(States(2), "--");
}

TEST_F(ServiceGuardTest, RetainsTheFirstToExpireOfThoseCutOffTogether) {
  RegisterAll(3);
  Pass(10, {2, 3});
  Pass(21);
  AwaitEnd(1);
  EXPECT_EQ(States(3), "Rll");
}

TEST_F(ServiceGuardTest, CountsWhatExpiredWithinOneTtl) {
  RegisterAll(5);
  Pass(20, {3, 4, 5});
  Pass(11, {4, 5});
  for (const int lease : {1, 2}) AwaitEnd(lease);
  Pass(20, {4, 5});
  AwaitEnd(3);
  EXPECT_EQ(States(5), "--Rll");
}

TEST_F(ServiceGuardTest, DeregistrationsDoNotCount) {
  RegisterAll(3);
  member_.Revoke(1);
  member_.Revoke(2);
  EXPECT_EQ(States(3), "--l");
  Pass(31);
  AwaitEnd(3);
  EXPECT_EQ(States(3), "---");
}

TEST_F(ServiceGuardTest, TouchesOnlyMarkedKeysOfTheSameLease) {
  const std::string marked(kNotRetainedMark);
  Register(1, {}, {"lock", "foreign", Endpoint(1), Catalog(1)});
  Register(2);
  member_.Put("lock", "", 1);
  member_.Put("unlisted", marked, 1);
  member_.Put("foreign", marked);
  member_.Put("/keel/services/web/garbage", marked + std::string(10000, '['), 2);
  Pass(31);
  for (const int lease : {1, 2}) AwaitEnd(lease);
  EXPECT_EQ(States(2), "RR");
  EXPECT_FALSE(member_.Has("lock"));
  EXPECT_FALSE(member_.Has("unlisted"));
  EXPECT_FALSE(member_.Has("/keel/services/web/garbage"));
  EXPECT_EQ(member_.store().View().Value("foreign").value(), marked);
}

TEST_F(ServiceGuardTest, WorksBelowAKeyPrefix) {
  for (const int n : {1, 2}) Register(n, {}, {}, "tenant/");
  Pass(31);
  for (const int lease : {1, 2}) AwaitEnd(lease);
  EXPECT_EQ(States(2, "tenant/"), "RR");
}

TEST_F(ServiceGuardTest, ANewLeaderDropsTheRestOnceMostHaveReturned) {
  RegisterAll(3);
  Pass(31);
  for (const int lease : {1, 2, 3}) AwaitEnd(lease);
  member_.node().SetLeader(raft::MemberId{1}, raft::Term{2});
  Pass(60);
  EXPECT_EQ(States(3), "RRR");
  RegisterAll(2);
  Pass(5, {1, 2});
  EXPECT_EQ(States(3), "llR");
  Pass(15, {1, 2});
  Await([&] { return member_.store().Leases().size() == 2; });
  EXPECT_EQ(States(3), "ll-");
}

TEST_F(ServiceGuardTest, KeepsTheRestWhileInstancesAreStillReturning) {
  RegisterAll(6);
  Pass(31);
  AwaitEnd(6);
  Pass(5);
  std::vector<int> alive = {1, 2, 3};
  RegisterAll(3);
  for (const int next : {4, 5}) {
    Pass(20, alive);
    Register(next);
    alive.push_back(next);
  }
  Pass(20, alive);
  EXPECT_EQ(States(6), "lllllR");
  Pass(25, alive);
  Await([&] { return States(6) == "lllll-"; });
}

TEST_F(ServiceGuardTest, ADeregistrationThatOvertakesTheRetentionWins) {
  RegisterAll(3);
  member_.node().HoldProposals();
  const size_t before = member_.node().proposals();
  member_.clock().Advance(absl::Seconds(31));
  ASSERT_TRUE(Eventually([&] { return member_.node().proposals() > before; }));
  command::Command revoke;
  revoke.mutable_lease_revoke()->set_id(2);
  member_.proposer().Submit(revoke, absl::InfiniteFuture(), [](const auto&) {});
  member_.node().ReleaseProposals();
  AwaitEnd(3);
  EXPECT_EQ(States(3), "R-R");
}

// If a deposed leader's decision took effect, the records of live instances would move to a lease that nobody renews.
TEST_F(ServiceGuardTest, ADeposedLeadersDecisionHasNoEffect) {
  RegisterAll(2);
  member_.node().HoldProposals();
  const size_t before = member_.node().proposals();
  member_.clock().Advance(absl::Seconds(31));
  ASSERT_TRUE(Eventually([&] { return member_.node().proposals() > before; }));
  member_.node().SetLeader(raft::MemberId{2}, raft::Term{2});
  member_.node().ReleaseProposals();
  member_.Put("later", "");
  EXPECT_EQ(States(2), "ll");
  EXPECT_EQ(member_.store().Leases().size(), 2U);
}

TEST_F(ServiceGuardTest, AnOrdinaryExpiryIsStillOneEntry) {
  member_.Grant(1, 30);
  member_.Put("lock", "", 1);
  const size_t before = member_.node().proposals();
  Pass(31);
  AwaitEnd(1);
  EXPECT_EQ(member_.node().proposals(), before + 1);
}

TEST(ServiceRecordTest, ADeeplyNestedRecordIsSkippedAtOnce) {
  const auto nested = [](size_t depth) {
    return R"({"guard":{"share":0.5,"seconds":9},"x":)" + std::string(depth, '[') + std::string(depth, ']') + "}";
  };
  EXPECT_TRUE(ParseGuardRequest(nested(20)).has_value());
  EXPECT_TRUE(ParseUsableInstance("host:1", nested(20)).has_value());
  const std::clock_t began = std::clock();
  EXPECT_FALSE(ParseGuardRequest(nested(16000)).has_value());
  EXPECT_FALSE(ParseUsableInstance("host:1", nested(16000)).has_value());
  EXPECT_LT(std::clock() - began, CLOCKS_PER_SEC);
}

TEST_F(ServiceGuardTest, ValuesThatAreNoRecordsCountAgainstWhatItReads) {
  Register(1);
  member_.Put("/keel/services/junk/host:1", std::string(100'000, 'x'), 1);
  const auto records_within = [&](int64_t room_bytes) {
    return ReadServiceRecords(*member_.front(), storage::LeaseId(1), kNotRetainedMark, &room_bytes).size();
  };
  EXPECT_EQ(records_within(50'000), 0u);
  EXPECT_EQ(records_within(200'000), 1u);
}

}  // namespace
}  // namespace keel::server
