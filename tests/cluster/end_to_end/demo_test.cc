// The demo is a promise of the README: its story must hold, and it must leave nothing behind.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <csignal>
#include <filesystem>
#include <fstream>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "tests/cluster/end_to_end/fixture.h"
#include "tests/support/paths.h"

namespace keel::test {
namespace {

using ::testing::HasSubstr;

TEST(DemoTest, TellsItsStory) {
  TempDir dir;
  const std::string packages = dir.path() + "/status";
  std::ofstream file(packages);
  for (int i = 0; i < 200; ++i) {
    file << "Package: p" << i << "\nArchitecture: amd64\nDescription: " << std::string(500, 'd') << "\n\n";
  }
  file.close();
  auto result = tools::RunCommand({.argv = {BuildPath("tools/demo/keel-demo"), "--keeld", KEELD_PATH, "--packages",
                                            packages, "--increments", "10"}},
                                  absl::Seconds(120));
  ASSERT_TRUE(result.ok()) << result.status();
  EXPECT_EQ(result->exit_code, 0) << result->out << result->err;
  EXPECT_THAT(result->out, HasSubstr("Loaded 200 packages"));
  EXPECT_THAT(result->out, HasSubstr("The counter is 40 after 40 increments"));
  EXPECT_THAT(result->out, HasSubstr("exactly once and in order"));
  EXPECT_THAT(result->out, HasSubstr("The three members hold the same data"));
  EXPECT_THAT(result->out, HasSubstr("scripts/demo --keep"));
}

TEST(DemoTest, AKeptClusterServesThePrintedCommandsUntilItIsInterrupted) {
  for (const char* const tls : {"--tls=false", "--tls"}) {
    SCOPED_TRACE(tls);
    const TempDir dir, temporary;
    std::ofstream(dir / "status") << "Package: p\n\n";
    auto demo = tools::ChildProcess::Start(
        {.argv = {BuildPath("tools/demo/keel-demo"), "--keep", tls, "--packages", dir / "status", "--increments", "3"},
         .environment = {"TMPDIR=" + temporary.path()},
         .output_file = dir / "said"});
    ASSERT_TRUE(demo.ok()) << demo.status();
    ASSERT_TRUE(Eventually([&] { return absl::StrContains(ReadFile(dir / "said"), "until Ctrl-C"); }))
        << ReadFile(dir / "said");
    const std::string script = R"sh(eval "$(grep '^  ' "$0")"
        curl -sSf ${KEELCTL_KEY:+--cacert $KEELCTL_CACERT --cert $KEELCTL_CERT --key $KEELCTL_KEY} \
          "$(awk '/^Console/ { print $2 }' "$0")")sh";
    const auto tried = tools::RunCommand({.argv = {"bash", "-ec", script, dir / "said"}});
    ASSERT_TRUE(tried.ok()) << tried.status();
    EXPECT_EQ(tried->exit_code, 0) << tried->err;
    EXPECT_THAT(tried->out, HasSubstr("/demo/counter\n12\nI hold the lock\n"));
    EXPECT_THAT(tried->out, HasSubstr("<html"));
    demo->Signal(SIGINT);
    EXPECT_EQ(demo->Wait(absl::Minutes(1)), 0);
    EXPECT_TRUE(std::filesystem::is_empty(temporary.path()));
  }
}

}  // namespace
}  // namespace keel::test
