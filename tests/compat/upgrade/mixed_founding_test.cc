// Clusters whose initial members run different versions.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "tests/compat/upgrade/operated_cluster.h"
#include "tests/compat/upgrade/released.h"

namespace keel::test {
namespace {

// Member 0 runs the released version.
class MixedFoundingTest : public OperatedClusterTest, public ::testing::WithParamInterface<std::string> {
 protected:
  void SetUp() override {
    if (GetParam().empty()) GTEST_SKIP() << "there are no released programs: see tests/compat/upgrade/released.h";
    const auto old = UnpackKeeld(GetParam(), dir_.path());
    ASSERT_TRUE(old.ok()) << old.status();
    if (const auto ran = Execute({*old, "--version"}); ran.exit_code == 127) {
      GTEST_SKIP() << "built for another system: " << ran.err;
    }
    Prepare(KEELD_PATH, 3);
    cluster_->SetProgram(0, *old);
  }
};

TEST_P(MixedFoundingTest, ANewMemberFoundsWithAReleasedOne) {
  ASSERT_TRUE(cluster_->Start(0).ok());
  Start(1);
  Start(2);
  KeelctlOk({"put", "k", "v"});
  ExpectSameState(*Connect());
}

TEST_P(MixedFoundingTest, AReleasedMemberJoinsWhatNewOnesHaveFounded) {
  ASSERT_TRUE(cluster_->Start(1).ok());
  Start(2);
  cluster_->SetFlags(0, {"--initial-cluster-state=existing"});
  Start(0);
  KeelctlOk({"put", "k", "v"});
  Stop(0);
  cluster_->SetProgram(0, KEELD_PATH);
  Start(0);
  ExpectSameState(*Connect());
}

INSTANTIATE_TEST_SUITE_P(Released, MixedFoundingTest, ::testing::ValuesIn(VersionsOrNone()));

}  // namespace
}  // namespace keel::test
