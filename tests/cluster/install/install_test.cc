// What `cmake --install` puts in place is all that another project needs, and runs.

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <stdlib.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <optional>

#include "absl/strings/str_cat.h"
#include "keel/client.h"
#include "tests/support/paths.h"
#include "tests/support/read_probe.h"
#include "tests/support/temp_dir.h"
#include "tools/local_cluster/local_cluster.h"

namespace keel {
namespace {

using ::testing::HasSubstr;

class InstallTest : public ::testing::Test {
 protected:
  static void SetUpTestSuite() {
    dir_ = new TempDir;
    Run({KEEL_CMAKE, "--install", BuildPath(), "--prefix", Prefix()});
    cluster_ =
        new tools::LocalCluster(NewCluster({.keeld = Prefix() + "/bin/keeld", .dir = dir_->path(), .members = 1}));
    ASSERT_EQ(StartMembers(*cluster_, ReadProbe()), absl::OkStatus());
  }
  static void TearDownTestSuite() {
    delete cluster_;
    delete dir_;
  }

  static std::string Prefix() { return *dir_ / "prefix"; }

  // What it printed; all of it when it fails. Long enough to compile the library.
  static std::string Run(const std::vector<std::string>& argv, const std::vector<std::string>& environment = {}) {
    const auto result = tools::RunCommand({.argv = argv, .environment = environment}, absl::Minutes(10));
    EXPECT_TRUE(result.ok()) << result.status();
    if (!result.ok()) return "";
    EXPECT_EQ(result->exit_code, 0) << argv[0] << " " << argv[1] << ": " << result->out << result->err;
    return result->out;
  }

  static void ExpectItWorks(const std::string& program) {
    EXPECT_EQ(Run({program, cluster_->endpoint(0)}), "example/greeting = hello\nwritten under the lock\n");
  }

  static TempDir* dir_;
  static tools::LocalCluster* cluster_;
};

TempDir* InstallTest::dir_ = nullptr;
tools::LocalCluster* InstallTest::cluster_ = nullptr;

TEST_F(InstallTest, TheInstalledCommandLineTalksToTheInstalledDaemon) {
  EXPECT_THAT(Run({Prefix() + "/bin/keelctl", "--endpoints", cluster_->endpoint(0), "endpoint", "health"}),
              HasSubstr("is healthy"));
}

TEST_F(InstallTest, PublicHeadersNeedNothingOfOurs) {
  for (const auto& entry : std::filesystem::directory_iterator(Prefix() + "/include/keel")) {
    EXPECT_EQ(entry.path().extension(), ".h") << entry.path();
  }
  EXPECT_FALSE(std::filesystem::exists(Prefix() + "/include/base"));
  EXPECT_FALSE(std::filesystem::exists(Prefix() + "/include/proto"));
}

TEST_F(InstallTest, NothingNamesTheFoldersItWasBuiltIn) {
  int files = 0;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(Prefix())) {
    if (!entry.is_regular_file()) continue;
    ++files;
    std::ifstream in(entry.path(), std::ios::binary);
    const std::string bytes((std::istreambuf_iterator<char>(in)), {});
    for (const std::string& folder : {SourcePath(), BuildPath()}) {
      const size_t at = bytes.find(folder + "/");
      EXPECT_EQ(at, std::string::npos) << entry.path() << ": " << bytes.substr(at, 200);
    }
  }
  EXPECT_GT(files, 10);
}

// As a project does that takes the library from its repository by FetchContent, without the download.
TEST_F(InstallTest, AnotherProjectBuildsTheLibraryAloneAndRuns) {
  const std::string build = *dir_ / "fetched";
  Run({KEEL_CMAKE, "-S", SourcePath("tests/cluster/install/fetched"), "-B", build, "-DCMAKE_BUILD_TYPE=Debug",
       "-DKEEL_REPOSITORY=none", "-DKEEL_COMMIT=none", "-DKEEL_EXAMPLE=" + SourcePath("client/example/main.cc"),
       "-DFETCHCONTENT_SOURCE_DIR_KEEL=" + SourcePath(), "-DCMAKE_CXX_COMPILER=" KEEL_CXX,
       "-DCMAKE_CXX_FLAGS_DEBUG=-O0", "-DCMAKE_CXX_COMPILER_LAUNCHER=" KEEL_CXX_LAUNCHER});
  EXPECT_FALSE(std::filesystem::exists(build + "/_deps/keel-build/server")) << "the servers come along";
  Run({KEEL_CMAKE, "--build", build, "--parallel", "2"}, {"CCACHE_BASEDIR=" + build, "CCACHE_NOHASHDIR=1"});
  ExpectItWorks(build + "/somebody_elses");
}

TEST_F(InstallTest, TheExampleBuildsByFindPackageAndRuns) {
  const std::string build = *dir_ / "by_cmake";
  Run({KEEL_CMAKE, "-S", SourcePath("client/example"), "-B", build, "-DCMAKE_PREFIX_PATH=" + Prefix(),
       "-DCMAKE_CXX_COMPILER=" KEEL_CXX});
  Run({KEEL_CMAKE, "--build", build});
  ExpectItWorks(build + "/keel_example");
}

TEST_F(InstallTest, AnotherProjectsTestStartsTheInstalledMember) {
  const std::string build = *dir_ / "testing";
  Run({KEEL_CMAKE, "-S", SourcePath("tests/cluster/install/testing"), "-B", build, "-DCMAKE_PREFIX_PATH=" + Prefix(),
       "-DCMAKE_CXX_COMPILER=" KEEL_CXX});
  Run({KEEL_CMAKE, "--build", build});
  EXPECT_THAT(Run({"env", "--unset=KEELD", "PATH=", build + "/report_test"}), HasSubstr("[  PASSED  ] 1 test."));
}

TEST_F(InstallTest, TheExampleBuildsByPkgConfigAndRuns) {
  const std::string program = *dir_ / "by_pkg_config";
  std::string pkgconfig;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(Prefix())) {
    if (entry.path().filename() == "keel.pc") pkgconfig = entry.path().parent_path();
  }
  Run({"make", "-f", SourcePath("client/example/Makefile"), "OUT=" + program, "CXX=" KEEL_CXX},
      {"PKG_CONFIG_PATH=" + pkgconfig});
  ExpectItWorks(program);
}

}  // namespace
}  // namespace keel
