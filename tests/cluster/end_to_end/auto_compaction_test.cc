// Members that compact their history by themselves.

#include <gtest/gtest.h>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "keel/client.h"
#include "tests/cluster/end_to_end/fixture.h"

namespace keel::test {
namespace {

class AutoCompactionTest : public ClusterTest {};

TEST_F(AutoCompactionTest, WhatIsOlderThanTheRetentionGoes) {
  StartCluster(3, {"--auto-compaction-mode=periodic", "--auto-compaction-retention=1s"});
  auto client = Client::Create({.endpoints = {cluster_->endpoint(0)}, .timeout = absl::Seconds(30)});
  ASSERT_TRUE(client.ok()) << client.status();
  const auto first = (*client)->kv().Put("k", "1");
  ASSERT_TRUE(first.ok()) << first.status();
  const int64_t old = first->header.revision;
  EXPECT_TRUE((*client)->kv().Get("k", {.revision = old}).ok());
  // It goes once there is a newer one that is old enough.
  absl::Status past;
  for (const absl::Time deadline = absl::Now() + absl::Minutes(1); past.ok() && absl::Now() < deadline;) {
    ASSERT_TRUE((*client)->kv().Put("k", "2").ok());
    past = (*client)->kv().Get("k", {.revision = old}).status();
    absl::SleepFor(absl::Milliseconds(20));
  }
  EXPECT_EQ(past.message(), "etcdserver: mvcc: required revision has been compacted");
  EXPECT_EQ((*client)->kv().Get("k")->kvs.size(), 1u);
  ExpectEqualHashes();
}

}  // namespace
}  // namespace keel::test
