// A member that comes back with another address behind the same name, as in a cluster of containers.

#include <gtest/gtest.h>

#include <cstdlib>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "keel/client.h"
#include "keel/session.h"
#include "tests/support/members.h"
#include "tests/support/temp_dir.h"
#include "tests/unit/server/cluster/peer/fake_names.h"
#include "tools/local_cluster/local_cluster.h"

namespace keel::testing {
namespace {

// Makes gRPC resolve names through the C library, where FakeNames can answer.
const int kUsesTheLibrary = setenv("GRPC_DNS_RESOLVER", "native", /*overwrite=*/1);

TEST(MovedMemberTest, ASessionOfAFewSecondsOutlivesIt) {
  ASSERT_EQ(kUsesTheLibrary, 0);
  const TempDir dir;
  tools::LocalCluster cluster = NewCluster({.dir = dir.path(), .members = 1});
  const std::string port = std::vector<std::string>(absl::StrSplit(cluster.endpoint(0), ':')).at(1);
  server::FakeNames names;
  const auto start_at = [&](const std::string& address) {
    names.Set("member.test", {address});
    cluster.SetFlags(0, {absl::StrCat("--listen-client-urls=http://", address, ":", port)});
    ASSERT_TRUE(cluster.Start(0).ok());
  };
  start_at("127.0.0.2");
  const auto client = Client::Create({.endpoints = {absl::StrCat("member.test:", port)}});
  ASSERT_TRUE(client.ok()) << client.status();
  const auto first = (*client)->kv().Put("k", "", {}, {.timeout = absl::Minutes(1), .wait_for_ready = true});
  ASSERT_TRUE(first.ok()) << first.status();
  constexpr absl::Duration kTtl = absl::Seconds(5);
  const auto session = Session::Open(**client, {.ttl = kTtl});
  ASSERT_TRUE(session.ok()) << session.status();
  for (const char* address : {"127.0.0.3", "127.0.0.4"}) {
    cluster.Kill(0);
    start_at(address);
    EXPECT_FALSE((*session)->WaitUntilLost(absl::Now() + kTtl + absl::Seconds(1))) << cluster.LogTails();
  }
  const auto last = (*client)->kv().Put("k", "");
  EXPECT_TRUE(last.ok()) << last.status();
}

}  // namespace
}  // namespace keel::testing
