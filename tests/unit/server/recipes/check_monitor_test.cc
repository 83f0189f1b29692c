#include "server/layers/discovery/checks/check_monitor.h"
#include <gtest/gtest.h>
#include "absl/strings/str_cat.h"
#include "server/layers/discovery/model/layout.h"

namespace keel::server::consul {
namespace {

// A service has four instances with one check each, whose period is ten seconds. The fixture stands in for the store.
class CheckMonitorTest : public testing::Test {
 protected:
  void Register(consulpb::Check::Kind kind) {
    definition_.set_kind(kind);
    definition_.set_service_id("web");
    definition_.set_period_ms(10'000);
    for (size_t i = 0; i < stored_.size(); ++i) {
      stored_[i] = {.check = definition_,
                    .node = absl::StrCat(i),
                    .service = "web",
                    .lease = kind == consulpb::Check::TTL ? static_cast<int64_t>(i) + 1 : 0,
                    .guard_percent = 50};
      renewed_[i] = now_;
      Track(i);
    }
  }
  void Track(size_t i) { monitor_.Track(stored_[i].node, {stored_[i]}, now_); }

  // Lets time pass. An instance is passing (p), warns (w), fails with an answer (f), is silent (s), or hangs (h).
  // Returns what is stored: passing (p), warning (w), critical (c), retained (r) or removed (-).
  std::string After(int seconds, const std::string& conduct) {
    for (; seconds > 0; --seconds) {
      now_ += absl::Seconds(1);
      for (const auto& due : monitor_.TakeDue(now_)) probing_.push_back(due);
      std::erase_if(probing_, [&](const auto& probed) {
        const char c = conduct[std::stoul(probed->node)];
        if (c != 'h')
          probed->OnProbed({c == 'p'   ? consulpb::PASSING
                            : c == 'w' ? consulpb::WARNING
                                       : consulpb::CRITICAL,
                            absl::StrCat(seconds), c == 's'},
                           now_);
        return c != 'h';
      });
      for (size_t i = 0; i < stored_.size(); ++i) {
        if (conduct[i] == 'p') renewed_[i] = now_;
        if (now_ - renewed_[i] >= absl::Seconds(10) && std::exchange(stored_[i].lease, 0) != 0) Track(i);
      }
      for (const consulpb::Report& report : monitor_.Review(now_, 100)) Write(report);
    }
    return state_;
  }

  void Write(const consulpb::Report& report) {
    ++writes_;
    const size_t i = std::stoul(report.node());
    state_[i] = '-';
    if (report.kind() == consulpb::Report::REMOVE_INSTANCE) return monitor_.Track(report.node(), {}, now_);
    consulpb::Check& check = stored_[i].check;
    check.set_is_retained(report.kind() == consulpb::Report::RETAIN);
    if (!check.is_retained()) check.set_health(report.health());
    check.set_output(report.output());
    state_[i] = check.is_retained() ? 'r' : "pwc"[check.health()];
    Track(i);
  }

  absl::Time now_;
  consulpb::Check definition_;
  std::array<MonitoredCheck, 4> stored_;
  std::array<absl::Time, 4> renewed_;
  std::string state_ = "pppp";
  int writes_ = 0;
  CheckMonitor::Checks probing_;
  CheckMonitor monitor_{{.last_renewal = [this](int64_t lease) { return renewed_[static_cast<size_t>(lease - 1)]; }}};
};

TEST_F(CheckMonitorTest, WritesOnlyChangesOfHealth) {
  Register(consulpb::Check::HTTP);
  EXPECT_EQ(After(100, "pwfs"), "pwcc");
  EXPECT_EQ(writes_, 3);
}

TEST_F(CheckMonitorTest, BelievesFailuresThatAreAnswers) {
  Register(consulpb::Check::HTTP);
  EXPECT_EQ(After(1, "ffff"), "cccc");
}

TEST_F(CheckMonitorTest, WaitsForTheRoundAndRetainsAMassFailureForTenMinutes) {
  Register(consulpb::Check::TCP);
  After(30, "pppp");
  EXPECT_EQ(After(10, "shhp"), "pppp");
  EXPECT_EQ(After(580, "sssp"), "rrrp");
  EXPECT_EQ(After(30, "sssp"), "cccp");
}

TEST_F(CheckMonitorTest, LetsTheRestFailOnceMostAreBack) {
  Register(consulpb::Check::TCP);
  EXPECT_EQ(After(30, "ssss"), "rrrr");
  EXPECT_EQ(After(10, "sppp"), "rppp");
  EXPECT_EQ(After(10, "sppp"), "cppp");
}

TEST_F(CheckMonitorTest, CountsResultsInARow) {
  definition_.mutable_probe()->set_failures(3);
  definition_.mutable_probe()->set_passes(2);
  Register(consulpb::Check::GRPC);
  After(30, "pppp");
  EXPECT_EQ(After(20, "ffpp"), "pppp");
  EXPECT_EQ(After(10, "fppp"), "cppp");
  EXPECT_EQ(After(10, "pfpp"), "cppp");
  EXPECT_EQ(After(10, "pfpp"), "pppp");
}

TEST_F(CheckMonitorTest, ALoneExpiryCountsAtOnceButStaggeredOnesAreOneMassFailure) {
  definition_.set_expiry_removes(true);
  Register(consulpb::Check::TTL);
  EXPECT_EQ(After(10, "sppp"), "-ppp");
  After(3, "sspp");
  EXPECT_EQ(After(8, "ssss"), "-ppp");
  EXPECT_EQ(After(2, "ssss"), "-rrr");
  EXPECT_EQ(After(600, "ssss"), "----");
}

TEST_F(CheckMonitorTest, RemovesNothingWhileTheAgentIsSilent) {
  definition_.set_remove_after_ms(60'000);
  Register(consulpb::Check::HTTP);
  MonitoredCheck agent{.node = "0"};
  agent.check.set_id(kSerfHealth);
  agent.check.set_kind(consulpb::Check::TTL);
  agent.check.set_health(consulpb::CRITICAL);
  agent.check.set_output("TTL expired");
  monitor_.Track(RegistrationKey("0", ""), {agent}, now_);
  EXPECT_EQ(After(100, "ffpp"), "c-pp");
  agent.lease = 1;
  monitor_.Track(RegistrationKey("0", ""), {agent}, now_);
  EXPECT_EQ(After(50, "ffpp"), "c-pp");
  EXPECT_EQ(After(10, "ffpp"), "--pp");
}

TEST_F(CheckMonitorTest, RemovesAnInstanceThatStaysCritical) {
  definition_.set_remove_after_ms(60'000);
  Register(consulpb::Check::HTTP);
  After(40, "ffpp");
  After(10, "fppp");
  EXPECT_EQ(After(10, "ffpp"), "ccpp");
  EXPECT_EQ(After(1, "ffpp"), "-cpp");
}

TEST_F(CheckMonitorTest, AScriptThatCannotRunRemovesNoInstance) {
  definition_.set_remove_after_ms(60'000);
  definition_.set_health(consulpb::CRITICAL);
  definition_.set_output(kUnknownScriptOutput);
  definition_.mutable_probe()->set_runs_on_agent(true);
  Register(consulpb::Check::SCRIPT);
  stored_[0].check.set_output("the script has failed");
  Track(0);
  EXPECT_EQ(After(100, "hhhh").front(), '-');
  EXPECT_EQ(writes_, 1);
}

}  // namespace
}  // namespace keel::server::consul
