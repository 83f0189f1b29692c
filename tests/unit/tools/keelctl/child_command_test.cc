#include "tools/keelctl/child_command.h"

#include <gtest/gtest.h>
#include <linux/capability.h>
#include <signal.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <iterator>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"

namespace keel::ctl {
namespace {

class ChildCommandTest : public ::testing::Test {
 protected:
  ~ChildCommandTest() override { std::filesystem::remove_all(file_); }

  // A shell script that finds `file_` in $0.
  CommandEnd Run(const std::string& script, const std::function<Verdict()>& verdict, absl::Duration grace) {
    const auto end = RunChildCommand({"sh", "-c", script, file_}, {}, verdict, grace);
    EXPECT_TRUE(end.ok()) << end.status();
    return end.value_or(CommandEnd{});
  }
  std::string Written() const {
    std::ifstream in(file_);
    return {std::istreambuf_iterator<char>(in), {}};
  }
  // Ends the process whose id was written. False: it was gone.
  bool Kill() const {
    pid_t pid = 0;
    EXPECT_TRUE(absl::SimpleAtoi(Written(), &pid)) << Written();
    return pid > 0 && kill(pid, SIGKILL) == 0;
  }

  const std::string file_ = absl::StrCat(testing::TempDir(), "/child_command.", getpid());
};

// In a script: waits until the command itself, which $$ is in all of its subshells, has ended and been reaped.
constexpr char kOutlive[] = "while kill -0 $$ 2> /dev/null; do :; done; ";

TEST_F(ChildCommandTest, WhatAGuardedCommandLeavesBehindMayFinish) {
  const CommandEnd end = Run(
      absl::StrCat("(", kOutlive, "sleep 0.2; echo finished > $0) & exit 7"), [] { return Verdict::kRun; },
      absl::Minutes(1));
  EXPECT_EQ(end.exit_code, 7);
  EXPECT_TRUE(end.by_itself);
  EXPECT_TRUE(end.all_ended);
  EXPECT_EQ(Written(), "finished\n");
}

TEST_F(ChildCommandTest, WhatItLeavesBehindIsAskedToEndWhenItMust) {
  const CommandEnd end = Run(
      absl::StrCat("(trap 'echo asked > $0; exit' TERM; ", kOutlive, "echo left > $0; while :; do :; done) & exit 7"),
      [&] { return Written().empty() ? Verdict::kRun : Verdict::kEnd; }, absl::Minutes(1));
  EXPECT_EQ(end.exit_code, 7);
  EXPECT_TRUE(end.by_itself);
  EXPECT_EQ(Written(), "asked\n");
}

TEST_F(ChildCommandTest, WhatDoesNotListenIsMadeToEnd) {
  Run(
      "trap '' TERM; sleep 1000 & echo $! > $0", [&] { return Written().empty() ? Verdict::kRun : Verdict::kEnd; },
      absl::Milliseconds(10));
  EXPECT_FALSE(Kill());
}

TEST_F(ChildCommandTest, ACommandThatHadToEndDidNotEndByItself) {
  const CommandEnd end = Run(
      "exec sleep 1000", [] { return Verdict::kEnd; }, absl::Minutes(1));
  EXPECT_EQ(end.exit_code, 255);
  EXPECT_FALSE(end.by_itself);
  EXPECT_TRUE(end.all_ended);
}

// As under sudo: root without the right to signal others, and a process of somebody else.
TEST_F(ChildCommandTest, WhoMayNotBeSignalledIsNotWaitedFor) {
  if (geteuid() != 0 || access("/usr/bin/setpriv", X_OK) != 0) GTEST_SKIP() << "needs root and setpriv (util-linux)";
  __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3, .pid = 0};
  __user_cap_data_struct all[_LINUX_CAPABILITY_U32S_3];
  ASSERT_EQ(syscall(SYS_capget, &header, all), 0);
  __user_cap_data_struct fewer[] = {all[0], all[1]};
  fewer[0].effective &= ~(1u << CAP_KILL);
  ASSERT_EQ(syscall(SYS_capset, &header, fewer), 0);
  const CommandEnd end = Run(
      "setpriv --reuid=65534 --clear-groups sh -c 'echo $$; exec sleep 1000' > $0 & exit 7",
      [&] { return Written().empty() ? Verdict::kRun : Verdict::kEnd; }, absl::Milliseconds(10));
  ASSERT_EQ(syscall(SYS_capset, &header, all), 0);
  EXPECT_EQ(end.exit_code, 7);
  EXPECT_FALSE(end.all_ended);
  EXPECT_TRUE(Kill());
}

TEST_F(ChildCommandTest, WithoutAGuardItGoesOn) {
  Run("sleep 1000 & echo $! > $0", nullptr, absl::ZeroDuration());
  EXPECT_TRUE(Kill());
}

}  // namespace
}  // namespace keel::ctl
