#include "server/frontend/console/overview.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "absl/strings/str_cat.h"

namespace keel::server {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

class OverviewTest : public ::testing::Test {
 protected:
  // Adds a member that has applied `puts` puts.
  void Add(uint64_t id, int puts) {
    const std::string name = absl::StrCat("n", id);
    records_.push_back({.id = id, .name = name, .client_urls = {"http://" + name}});
    facts_.members.push_back({.name = name,
                              .endpoint = "http://" + name,
                              .id = id,
                              .status = CheckedStatus{.header = {.member_id = id}, .leader = 1},
                              .metrics = MetricsPage::Parse(absl::StrCat("etcd_mvcc_put_total ", puts, "\n"))});
  }

  // Renders the members that were added since the last call.
  std::string RenderAt(int64_t second) {
    std::string json = overview_.Render(records_, facts_, absl::FromUnixSeconds(second));
    records_.clear();
    facts_.members.clear();
    return json;
  }

  std::vector<storage::MemberRecord> records_;
  ClusterFacts facts_{.read = absl::Milliseconds(1)};
  Overview overview_;
};

TEST_F(OverviewTest, RatesNeedARecentSampleOfTheSameMember) {
  Add(1, 5000);
  Add(2, 100);
  EXPECT_THAT(RenderAt(0), Not(HasSubstr("\"rates\"")));
  Add(2, 120);
  EXPECT_THAT(RenderAt(2), HasSubstr("\"writes\":10.0"));
  Add(2, 9000);
  EXPECT_THAT(RenderAt(600), Not(HasSubstr("\"rates\"")));
}

TEST_F(OverviewTest, MembersOfAnOlderVersionDoNotCountAsALostQuorum) {
  for (uint64_t id = 1; id <= 3; ++id) Add(id, 0);
  facts_.members[1].status = facts_.members[2].status = absl::UnimplementedError("unknown service");
  const std::string json = RenderAt(0);
  EXPECT_THAT(json, HasSubstr("the version of n2, n3 does not report"));
  EXPECT_THAT(json, Not(HasSubstr("quorum")));
}

TEST_F(OverviewTest, ANameThatIsNotUtf8IsReplaced) {
  Add(1, 0);
  facts_.members[0].name = "n\xff";
  EXPECT_THAT(RenderAt(0), HasSubstr("\"name\":\"n\xef\xbf\xbd\""));
}

}  // namespace
}  // namespace keel::server
