// The C++ lines of the front page, compiled and run as they stand there.

#include "readme_includes.inc"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/client/test_cluster.h"

namespace {

std::vector<std::string> endpoints;  // In place of those that the page names.

#include "readme_body.inc"

TEST(ReadmeTest, ItsLinesTakeALockAndWriteUnderIt) {
  KEEL_START_CLUSTER(cluster, 1);
  endpoints = cluster->endpoints();
  const absl::Status written = WriteReport("all is well");
  ASSERT_TRUE(written.ok()) << written;
  const auto client = keel::Client::Create({.endpoints = endpoints});
  ASSERT_TRUE(client.ok()) << client.status();
  const auto report = (*client)->kv().Get("/report");
  ASSERT_TRUE(report.ok()) << report.status();
  ASSERT_EQ(report->kvs.size(), 1u);
  EXPECT_EQ(report->kvs[0].value, "all is well");
}

TEST(ReadmeTest, ItsLinesSayThatNobodyAnswers) {
  endpoints = {"127.0.0.1:1"};
  const absl::Status written = WriteReport("lost");
  EXPECT_EQ(written.code(), absl::StatusCode::kUnavailable);
  EXPECT_THAT(std::string(written.message()), ::testing::HasSubstr("127.0.0.1:1: connection refused"));
}

}  // namespace
