// One test per file in stories/. With KEEL_REWRITE_STORIES=1 it records what the scripts print now; read the difference
// before you keep it. A broken invariant and a false `expect` fail all the same.

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <set>
#include <sstream>
#include <string>
#include <vector>

#include "base/check.h"
#include "base/log.h"
#include "tests/proof/scenarios/script.h"
#include "tests/support/paths.h"

namespace keel::raft::scenario {
namespace {

std::string Load(const std::filesystem::path& path) {
  std::ifstream in(path);
  std::stringstream text;
  text << in.rdbuf();
  return text.str();
}

class Story : public testing::Test {
 public:
  explicit Story(std::filesystem::path path) : path_(std::move(path)) {}
  void TestBody() override {
    KEEL_CHECK_OK(ConfigureLog({.level = LogLevel::kError}));  // The driver logs every election.
    const absl::StatusOr<Script> script = ParseScript(Load(path_));
    ASSERT_TRUE(script.ok()) << path_ << ": " << script.status().message();
    SCOPED_TRACE(script->claim);
    const ScriptResult result = RunScript(*script);
    EXPECT_GT(result.comparisons, 0u) << "nothing was compared";
    if (std::getenv("KEEL_REWRITE_STORIES") != nullptr) {
      std::ofstream(path_) << result.rewritten;
      // What was recorded must run as recorded; only this shows what `expect` and the oracle say.
      const absl::StatusOr<Script> again = ParseScript(result.rewritten);
      ASSERT_TRUE(again.ok()) << again.status().message();
      EXPECT_EQ(RunScript(*again).failure, "") << path_.filename();
      return;
    }
    EXPECT_EQ(result.failure, "") << path_.filename() << " (to record what it prints now: KEEL_REWRITE_STORIES=1)";
  }

 private:
  const std::filesystem::path path_;
};

std::vector<std::filesystem::path> Stories() {
  std::vector<std::filesystem::path> paths;
  for (const auto& file : std::filesystem::directory_iterator(SourcePath("tests/proof/scenarios/stories"))) {
    if (file.path().extension() == ".txt") paths.push_back(file.path());
  }
  std::sort(paths.begin(), paths.end());
  return paths;
}

[[maybe_unused]] const bool kStoriesAreRegistered = [] {
  for (const std::filesystem::path& path : Stories()) {
    testing::RegisterTest("ScenarioTest", path.stem().c_str(), nullptr, nullptr, __FILE__, __LINE__,
                          [path]() -> testing::Test* { return new Story(path); });
  }
  return true;
}();

// The historical failures that concern Raft, membership, snapshots and reads; E27 is topology_test.cc.
constexpr const char* kMustBeCovered[] = {"J1",  "J5",  "J6",  "J7",  "J8",  "J10", "E2",  "E12",      "E13",
                                          "E14", "E15", "E21", "E22", "E23", "E24", "E26", "figure-7", "figure-8"};

TEST(StoriesTest, EveryHistoricalFailureHasOne) {
  std::set<std::string> covered;
  for (const std::filesystem::path& path : Stories()) {
    const absl::StatusOr<Script> script = ParseScript(Load(path));
    ASSERT_TRUE(script.ok()) << path << ": " << script.status().message();
    covered.insert(script->covers.begin(), script->covers.end());
  }
  for (const char* id : kMustBeCovered) EXPECT_TRUE(covered.contains(id)) << id;
}

TEST(StoriesTest, ALaterTermMustNotReplaceACommittedEntry) {
  // Member 2 has stored x and not heard of its commit, so its core accepts the forged append.
  const absl::StatusOr<Script> script = ParseScript(R"(# Claim: the oracle notices.

add-nodes 3
campaign 1
stabilize
propose 1 x
sync 1
deliver 1->2 Append
sync 2
deliver 2->1 AppendAnswer
expect 1 commit=2
inject 3->2 term=2 prev=1@1 log=(2) commit=1
sync 2
----
)");
  ASSERT_TRUE(script.ok()) << script.status().message();
  const std::string output = RunScript(*script).rewritten;
  EXPECT_NE(output.find("CommittedIsForever: member 2 replaces the committed 2@1"), std::string::npos) << output;
}

}  // namespace
}  // namespace keel::raft::scenario
