// Follows the README and the operator's pages as a reader would: it runs every shell block in order, in one shell and
// with nothing in between.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>
#include <iostream>
#include <iterator>
#include <optional>
#include <regex>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "tests/cluster/pages/private_network.h"
#include "tests/cluster/pages/shell_blocks.h"
#include "tests/support/paths.h"
#include "tests/support/temp_dir.h"
#include "tools/local_cluster/child_process.h"

namespace keel::test {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

TEST(ShellBlocksTest, FindsTheCommandsAndWhyTheyAreLeftOut) {
  const std::vector<ShellBlock> blocks = ShellBlocks(
      "# Title\n"
      "```sh\na\nb\n```\n"
      "```cpp\nint c;\n```\n"
      "<!-- not tested: it installs -->\n"
      "```sh\nd\n```\n"
      "<!-- not tested: far away -->\n\n"
      "```sh\ne\n```\n");
  ASSERT_EQ(blocks.size(), 3u);
  EXPECT_EQ(blocks[0].line, 3);
  EXPECT_EQ(blocks[0].text, "a\nb\n");
  EXPECT_EQ(blocks[0].left_out, "");
  EXPECT_EQ(blocks[1].text, "d\n");
  EXPECT_EQ(blocks[1].left_out, "it installs");
  EXPECT_EQ(blocks[2].text, "e\n");
  EXPECT_EQ(blocks[2].left_out, "");
}

constexpr const char* kPages[] = {"README.md",
                                  "docs/first-cluster.md",
                                  "docs/operations.md",
                                  "docs/membership.md",
                                  "docs/migrate.md",
                                  "docs/keelctl.md",
                                  "docs/auth.md",
                                  "docs/encryption.md",
                                  "docs/archive.md",
                                  "docs/services.md",
                                  "docs/dns.md",
                                  "docs/locks.md",
                                  "docs/config-releases.md",
                                  "docs/config-instances.md",
                                  "docs/rollouts.md",
                                  "docs/joining.md",
                                  "docs/outage.md",
                                  "docs/consul.md",
                                  "docs/eureka.md",
                                  "docs/zookeeper.md"};

std::string Contents(const std::string& path) {
  std::ifstream file(path);
  EXPECT_TRUE(file.is_open()) << path;
  return {std::istreambuf_iterator<char>(file), {}};
}

// Returns a script of all blocks that stops at the first failing command and names it.
std::string Session(const std::string& dir) {
  std::string script = absl::StrCat("cd ", dir, "\nset -E -o pipefail\n", R"(
trap 'kill -9 $(jobs -p) 2>/dev/null' EXIT
failed() {
  # A difference is what the page shows, and a busy machine may be worth a warning of the doctor.
  [[ $2 =~ ^keelctl' '(diff|doctor) && $1 == 1 ]] && return
  echo "FAILED with status $1: $2"
  grep -H '"level":"fatal"' *.log
  exit 1
}
trap 'failed $? "$BASH_COMMAND"' ERR
sudo() { echo 'what changes the machine is to be marked as not tested'; return 1; }
)");
  for (const std::string page : kPages) {
    for (const ShellBlock& block : ShellBlocks(Contents(SourcePath(page)))) {
      const std::string place = absl::StrCat(page, ":", block.line);
      if (block.left_out.empty()) {
        absl::StrAppend(&script, "echo '--- ", place, "'\n", block.text);
      } else {
        std::cout << "not tested: " << place << ": " << block.left_out << "\n";
      }
    }
  }
  return script;
}

// Returns the offset at which the output of the last started block begins.
size_t LastBlockStart(const std::string& said) {
  const size_t start = said.rfind("--- docs/");
  return start == std::string::npos ? 0 : start;
}

TEST(PagesTest, NoCommandOfTheOperationsGuideIsLeftOut) {
  const std::vector<ShellBlock> blocks = ShellBlocks(Contents(SourcePath("docs/operations.md")));
  EXPECT_FALSE(blocks.empty());
  for (const ShellBlock& block : blocks) EXPECT_EQ(block.left_out, "") << "line " << block.line;
}

// A member would fail to start if an outgoing connection held its port, which can happen to any port from 32768 on.
TEST(PagesTest, NoAddressIsInTheEphemeralPortRange) {
  // Matches the last value of a shell loop, or a port in an address or a shell array. A port may begin with ${i}.
  const std::regex address(R"(for i in [\d ]*(\d);|(?:127\.0\.0\.1:|localhost:|\[\d\]=)(\$\{i\})?(\d{1,5}))");
  int addresses = 0;
  for (const std::string page : kPages) {
    const std::string text = Contents(SourcePath(page));
    std::string last_i;
    for (std::sregex_iterator it(text.begin(), text.end(), address), end; it != end; ++it) {
      if (it->length(1) > 0) {
        last_i = it->str(1);
        continue;
      }
      ++addresses;
      EXPECT_LT(std::stoi((it->length(2) > 0 ? last_i : "") + it->str(3)), 32768) << page;
    }
  }
  EXPECT_GT(addresses, 0);
}

TEST(PagesTest, TheirCommandsWorkOneAfterTheOther) {
  if (!EnterPrivateNetwork()) {
    std::cout << "this machine allows no network of one's own: the ports of the pages have to be free\n";
    for (const int port : {2181,  8500,  8600,  8761,  2379,  2380,  12379, 12380, 21379, 21380,
                           22379, 22380, 23379, 23380, 32379, 32380, 24379, 24380, 25379, 25380}) {
      if (!IsFree(port)) GTEST_SKIP() << "port " << port << " is taken";
    }
  }
  const TempDir dir;
  const TempDir logs;
  const std::string path =
      absl::StrCat("PATH=", BuildPath("tools/keeld"), ":", BuildPath("tools/keelctl"), ":", getenv("PATH"));
  auto shell =
      tools::ChildProcess::Start({.argv = {"bash", "-c", Session(dir.path())},
                                  .environment = {path, "XDG_CONFIG_HOME=" + dir.path(), "TMPDIR=" + dir.path()},
                                  .output_file = logs / "session"});
  ASSERT_TRUE(shell.ok()) << shell.status();
  const std::optional<int> status = shell->Wait(absl::Seconds(400));
  const std::string said = Contents(logs / "session");
  ASSERT_EQ(status, 0) << (status ? "" : "a command does not end\n") << said.substr(LastBlockStart(said));
  EXPECT_THAT(said, Not(HasSubstr("Error: "))) << "a command in the background failed";
  EXPECT_THAT(said, HasSubstr("--- README.md:"));
  EXPECT_THAT(said, HasSubstr("--- docs/operations.md:"));
  EXPECT_THAT(said, HasSubstr("permission denied\n"));
  EXPECT_THAT(said, HasSubstr("/reports/monday\ndone\n"));
  EXPECT_THAT(said, HasSubstr("yes: alice may put /billing/rate"));
  // Expect the value three times: from docs/operations.md, from the etcd of docs/migrate.md, and from docs/archive.md.
  EXPECT_EQ(std::vector<std::string>(absl::StrSplit(said, "/config/rate\n7\n")).size(), 1u + 3) << said;
}

}  // namespace
}  // namespace keel::test
