#pragma once

#include <gtest/gtest.h>
#include <signal.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "tests/cluster/end_to_end/member_change_fixture.h"

namespace keel::test {

// A cluster that is operated with the keelctl that was just built.
class OperatedClusterTest : public MemberChangeTest {
 protected:
  void Prepare(const std::string& keeld, int members, std::vector<std::string> flags = {}) {
    auto cluster = tools::LocalCluster::Create(
        {.keeld = keeld, .dir = dir_.path(), .members = members, .extra_flags = std::move(flags)});
    ASSERT_TRUE(cluster.ok()) << cluster.status();
    cluster_ = std::make_unique<tools::LocalCluster>(*std::move(cluster));
  }

  static tools::CommandResult Execute(std::vector<std::string> argv) {
    const auto result = tools::RunCommand({.argv = std::move(argv)}, absl::Seconds(60));
    return result.ok() ? *result : tools::CommandResult{.err = result.status().ToString()};
  }

  // Runs keelctl against all members, unless `args` name endpoints.
  tools::CommandResult Keelctl(std::vector<std::string> args) {
    if (!args[0].starts_with("--endpoints")) args.insert(args.begin(), "--endpoints=" + cluster_->endpoints());
    args.insert(args.begin(), {KEELCTL_PATH, "--command-timeout=20s"});
    return Execute(std::move(args));
  }

  // Like Keelctl(), but expects success and returns stdout.
  std::string KeelctlOk(std::vector<std::string> args) {
    const tools::CommandResult result = Keelctl(std::move(args));
    EXPECT_EQ(result.exit_code, 0) << result.err;
    return result.out;
  }

  void Stop(int member, int signal = SIGTERM) {
    cluster_->Signal(member, signal);
    EXPECT_EQ(ExitOf(member), 128 + signal);
  }

  void Start(int member) {
    ASSERT_TRUE(cluster_->Start(member).ok());
    ASSERT_TRUE(Healthy(member, absl::Seconds(60)));
  }
};

}  // namespace keel::test
