#include <cstdlib>
#include <filesystem>
#include <future>

#include "tests/cluster/library/fixture.h"

namespace keel::library_test {
namespace {

TEST(LocalMemberTest, AFailedStartSaysWhy) {
  const absl::Status missing = LocalMember::Start({.keeld = BuildPath("no-such-program")}).status();
  EXPECT_THAT(missing.ToString(), HasSubstr("set KEELD"));
  const absl::Status refused = LocalMember::Start({.keeld = KEELD_PATH, .flags = {"--no-such-flag"}}).status();
  EXPECT_EQ(refused.code(), StatusCode::kFailedPrecondition);
  EXPECT_THAT(refused.ToString(), HasSubstr("no-such-flag"));
}

TEST(LocalMemberTest, IgnoresTheEnvironmentOutlivesItsThreadAndCleansUp) {
  setenv("ETCD_CONFIG_FILE", BuildPath("no-such-file").c_str(), 1);
  auto member = std::async(std::launch::async, [] { return LocalMember::Start({.keeld = KEELD_PATH}); }).get();
  unsetenv("ETCD_CONFIG_FILE");
  ASSERT_EQ(member.status(), OkStatus());
  EXPECT_EQ((*member)->Connect({.timeout = absl::Minutes(1)}).value()->kv().Put("k", "v").status(), OkStatus());
  const std::string directory = (*member)->directory();
  EXPECT_TRUE(std::filesystem::exists(directory + "/data"));
  member->reset();
  EXPECT_FALSE(std::filesystem::exists(directory));
}

TEST_F(LibraryTest, APartitionDelaysAWriteAndADropLosesIt) {
  member->Partition();
  auto late = co.kv().Put("late", "");
  EXPECT_FALSE(client->kv().Get("late", {}, {.timeout = absl::Milliseconds(100)}).ok());
  EXPECT_EQ(member->ExpireSession(*session), OkStatus());
  member->Heal();
  EXPECT_EQ(late.Wait().status(), OkStatus());

  member->Partition();
  EXPECT_FALSE(client->kv().Put("lost", "", {}, {.timeout = absl::Milliseconds(100)}).ok());
  member->DropConnections();
  member->Heal();
  EXPECT_EQ(client->kv().Get("lost").value().count, 0);
}

TEST_F(LibraryTest, ARestartKeepsDataLeasesAndUsers) {
  ASSERT_TRUE(client->kv().Put("k", "v").ok());
  ASSERT_TRUE(client->auth().AddUser("root", "pw").ok());
  ASSERT_TRUE(client->auth().GrantRole("root", "root").ok());
  ASSERT_TRUE(client->auth().Enable().ok());
  ASSERT_EQ(member->Restart(), OkStatus());
  EXPECT_THAT(member->ReadLog(), HasSubstr(R"("start":2)"));
  const auto root = member->Connect({.timeout = absl::Minutes(1), .user = "root", .password = "pw"}).value();
  EXPECT_EQ(root->kv().Get("k").value().count, 1);
  EXPECT_EQ(member->ExpireSession(*session), OkStatus());
  EXPECT_EQ(member->ExpireSession(*session).code(), StatusCode::kNotFound);
}

}  // namespace
}  // namespace keel::library_test
