#include <gtest/gtest.h>
#include "server/layers/discovery/checks/check_monitor.h"
#include "server/layers/discovery/model/catalog_commands.h"
#include "server/layers/discovery/model/identity.h"
#include "server/layers/discovery/model/layout.h"
#include "server/layers/discovery/model/registrations.h"
#include "tests/unit/server/store/one_member.h"

namespace keel::server::consul {
namespace {

// The leader's monitor runs on a fake clock, and the real commands execute its reports.
class SilentNodeTest : public ::testing::Test {
 protected:
  void Join() {
    consulpb::Add add;
    add.set_node("host");
    add.add_registrations()->set_agent("secret");
    consulpb::Registration& instance = *add.add_registrations();
    instance.set_id("web");
    instance.set_service("web");
    consulpb::Check& lease = *add.add_checks();
    lease.set_id(kSerfHealth);
    lease.set_kind(consulpb::Check::TTL);
    lease.set_period_ms(10'000);
    lease.set_remove_after_ms(static_cast<uint64_t>(absl::ToInt64Milliseconds(kDeadNodeKept)));
    ASSERT_TRUE(AddToCatalog(add, context_).ok());
    Track();
  }
  void Track() {
    std::vector<MonitoredCheck> checks;
    const consulpb::Registration node = ReadNode(keys_, "host");
    for (const consulpb::Check& check : node.checks())
      checks.push_back({.check = check, .node = "host", .lease = keys_.Has(lease_key_) ? 1 : 0});
    monitor_.Track(RegistrationKey("host", ""), checks, now_);
  }
  void Apply(const std::vector<consulpb::Report>& reports) {
    for (const consulpb::Report& report : reports) ASSERT_TRUE(ReportHealth(report, context_).ok());
    Track();
  }
  void FallSilent() {
    keys_.Delete(lease_key_);
    Track();
    Apply(After(absl::ZeroDuration()));
  }
  std::vector<consulpb::Report> After(absl::Duration time) { return monitor_.Review(now_ += time, 10); }

  OneMember member_;
  const storage::ReadView view_ = member_.store().View();
  Overlay keys_{&view_};
  const CommandContext context_{{keys_, "", [](const Needs&) { return absl::OkStatus(); }, kAgentRulesVersion}};
  const std::string lease_key_ = LeaseKey(RegistrationKey("host", ""), kSerfHealth);
  CheckMonitor monitor_{CheckMonitor::Options()};
  absl::Time now_;
};

TEST_F(SilentNodeTest, GoesWithItsInstancesAfter72HoursWithoutABreak) {
  for (int absences = 0; absences < 2; ++absences) {
    Join();
    FallSilent();
    Apply(After(absl::Hours(72) - absl::Seconds(1)));
    EXPECT_EQ(keys_.Count(kPublicPrefix), 1);
  }
  Apply(After(absl::Seconds(1)));
  EXPECT_EQ(keys_.Count(kPublicPrefix) + keys_.Count(kPrivatePrefix), 0);
}

TEST(RemovalTimeTest, BeginsWithTheFirstFailureAfterEachRegistration) {
  CheckMonitor monitor{CheckMonitor::Options()};
  absl::Time now;
  const auto is_removed_after = [&](uint64_t created, uint64_t modified, int seconds) {
    MonitoredCheck given{.lease = 1};
    given.check.set_service_id("web");
    given.check.set_kind(consulpb::Check::TTL);
    given.check.set_health(consulpb::CRITICAL);
    given.check.set_remove_after_ms(60'000);
    given.check.set_create_index(created);
    given.check.set_modify_index(modified);
    monitor.Track("web", {given}, now);
    return !monitor.Review(now += absl::Seconds(seconds), 1).empty();
  };
  EXPECT_FALSE(is_removed_after(1, 1, 600));
  EXPECT_FALSE(is_removed_after(1, 2, 55));  // A failing heartbeat has come.
  EXPECT_FALSE(is_removed_after(3, 3, 600));
  EXPECT_TRUE(is_removed_after(3, 4, 60));
}

TEST_F(SilentNodeTest, StaysIfItsAgentIsBackBeforeTheRemovalIsApplied) {
  Join();
  FallSilent();
  const std::vector<consulpb::Report> removal = After(absl::Hours(72));
  ASSERT_EQ(removal.size(), 1U);
  Join();
  Apply(removal);
  EXPECT_EQ(keys_.Count(kPublicPrefix), 1);
}

}  // namespace
}  // namespace keel::server::consul
