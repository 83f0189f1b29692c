// Tests members that restart with the same data directory at a new address, as containers do.

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>

#include <map>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/clock.h"
#include "base/check.h"
#include "keel/client.h"
#include "tests/cluster/end_to_end/fixture.h"
#include "tools/local_cluster/free_port.h"

namespace keel::test {
namespace {

constexpr absl::Duration kMovePatience = absl::Seconds(60);

class MovedMembersTest : public ClusterTest {
 protected:
  void Begin(int members) {
    StartCluster(members);
    for (int i = 0; i < members; ++i) at_[i] = cluster_->peer_url(i);
    client_ = Connect();
    ASSERT_TRUE(client_->kv().Put("k", "v").ok());
  }
  static std::string FreeUrl() {
    const auto port = tools::FreePort();
    KEEL_CHECK_OK(port);
    return absl::StrCat("http://127.0.0.1:", *port);
  }

  // Returns the member's bootstrap flags, using the addresses in `at_`.
  std::vector<std::string> FlagsNow(int member) {
    std::vector<std::string> all;
    all.reserve(at_.size());
    for (const auto& [i, url] : at_) all.push_back(absl::StrCat(cluster_->name(i), "=", url));
    return {"--listen-peer-urls=" + at_[member], "--initial-advertise-peer-urls=" + at_[member],
            "--initial-cluster=" + absl::StrJoin(all, ",")};
  }
  void StartMoved(int member, std::vector<std::string> more = {}) {
    std::vector<std::string> flags = FlagsNow(member);
    flags.insert(flags.end(), more.begin(), more.end());
    cluster_->SetFlags(member, flags);
    ASSERT_TRUE(cluster_->Start(member).ok());
  }

  // Expects that the member list eventually has the addresses in `want`.
  void ExpectListed(const std::map<int, std::string>& want) {
    std::map<std::string, std::string> wanted;
    for (const auto& [i, url] : want) wanted[cluster_->name(i)] = url;
    std::map<std::string, std::string> listed;
    const absl::Time deadline = absl::Now() + kMovePatience;
    while (listed != wanted && absl::Now() < deadline) {
      const auto list = client_->cluster().List();
      if (!list.ok()) continue;
      listed.clear();
      for (const Member& member : list->members) listed[member.name] = absl::StrJoin(member.peer_urls, ",");
    }
    EXPECT_EQ(listed, wanted);
  }
  void ExpectServing(int member) {
    EXPECT_TRUE(Healthy(member, kMovePatience)) << cluster_->name(member);
    auto client = Client::Create({.endpoints = {cluster_->endpoint(member)}, .timeout = absl::Seconds(10)});
    ASSERT_TRUE(client.ok());
    const auto got = (*client)->kv().Get("k");
    ASSERT_TRUE(got.ok()) << got.status();
    ASSERT_EQ(got->kvs.size(), 1u);
    EXPECT_EQ(got->kvs[0].value, "v");
  }

  std::map<int, std::string> at_;  // Each member's address at its next start.
  std::unique_ptr<Client> client_;
};

TEST_F(MovedMembersTest, OneOfThreeComesBackElsewhere) {
  Begin(3);
  for (const int moved : {0, 1}) {
    SCOPED_TRACE(cluster_->name(moved));
    cluster_->Kill(moved);
    at_[moved] = FreeUrl();
    StartMoved(moved);
    ExpectServing(moved);
    ExpectListed(at_);
  }
  // After a restart the members find each other at the new addresses.
  for (int i = 0; i < 3; ++i) cluster_->Kill(i);
  for (int i = 0; i < 3; ++i) ASSERT_TRUE(cluster_->Start(i).ok());
  for (int i = 0; i < 3; ++i) ExpectServing(i);
  ExpectListed(at_);
}

TEST_F(MovedMembersTest, AllComeBackElsewhereAtOnce) {
  Begin(3);
  for (int i = 0; i < 3; ++i) cluster_->Kill(i);
  for (int i = 0; i < 3; ++i) at_[i] = FreeUrl();
  for (int i = 0; i < 3; ++i) StartMoved(i);
  for (int i = 0; i < 3; ++i) ExpectServing(i);
  ExpectListed(at_);
}

TEST_F(MovedMembersTest, AMovedMemberFindsALeaderThatMovedWhileItWasDown) {
  Begin(3);
  // Restart a member at a new address. It keeps the old --initial-cluster, so its flags do not say where a peer moved.
  const auto move = [&](int member) {
    at_[member] = FreeUrl();
    cluster_->SetFlags(member, {"--listen-peer-urls=" + at_[member], "--initial-advertise-peer-urls=" + at_[member]});
    ASSERT_TRUE(cluster_->Start(member).ok());
    ExpectServing(member);
    ExpectListed(at_);
  };
  cluster_->Kill(2);
  cluster_->Kill(0);
  move(0);
  MakeLeader(*client_, 0);
  move(2);
}

TEST_F(MovedMembersTest, TwoExchangeTheirAddresses) {
  Begin(3);
  for (const int i : {0, 1}) cluster_->Kill(i);
  std::swap(at_[0], at_[1]);
  for (const int i : {0, 1}) StartMoved(i);
  for (int i = 0; i < 3; ++i) ExpectServing(i);
  ExpectListed(at_);
}

TEST_F(MovedMembersTest, TwoExchangeTheirAddressesWithoutTheThirdAndWithTheFirstFlags) {
  Begin(3);
  ExpectEqualHashes();
  for (int i = 0; i < 3; ++i) cluster_->Kill(i);
  std::swap(at_[0], at_[1]);
  for (const int i : {0, 1}) {
    cluster_->SetFlags(i, {"--listen-peer-urls=" + at_[i], "--initial-advertise-peer-urls=" + at_[i]});
    ASSERT_TRUE(cluster_->Start(i).ok());
  }
  for (const int i : {0, 1}) ExpectServing(i);
}

// After a crash the state still has the first addresses, and only the log has the exchanged ones.
TEST_F(MovedMembersTest, TwoExchangeTheirAddressesBackAfterACrash) {
  Begin(3);
  for (int i = 0; i < 3; ++i) {
    cluster_->Signal(i, SIGTERM);
    ASSERT_TRUE(cluster_->process(i).Wait(kMovePatience).has_value());
  }
  std::swap(at_[0], at_[1]);
  for (int i = 0; i < 3; ++i) StartMoved(i);
  for (int i = 0; i < 3; ++i) ExpectServing(i);
  ExpectListed(at_);
  for (int i = 0; i < 3; ++i) cluster_->Kill(i);
  std::swap(at_[0], at_[1]);
  for (const int i : {0, 1}) StartMoved(i);
  for (const int i : {0, 1}) ExpectServing(i);
  ExpectListed(at_);
}

TEST_F(MovedMembersTest, AMemberAloneComesBackElsewhere) {
  Begin(1);
  cluster_->Kill(0);
  at_[0] = FreeUrl();
  StartMoved(0);
  ExpectServing(0);
  ExpectListed(at_);
}

TEST_F(MovedMembersTest, ASurvivorGoesOnAloneElsewhere) {
  Begin(3);
  ExpectEqualHashes();
  for (int i = 0; i < 3; ++i) cluster_->Kill(i);
  at_[2] = FreeUrl();
  StartMoved(2, {"--force-new-cluster"});
  ExpectServing(2);
  ExpectListed({{2, at_[2]}});
}

TEST_F(MovedMembersTest, AMemberThatKeepsTheOthersOutSaysSo) {
  Begin(3);
  const auto await_log = [&](const char* text) {
    const absl::Time deadline = absl::Now() + kMovePatience;
    const std::string log = cluster_->name(0) + ".log";
    while (!absl::StrContains(Read(log), text) && absl::Now() < deadline) {
    }
    EXPECT_THAT(Read(log), ::testing::HasSubstr(text));
  };
  cluster_->Kill(0);
  cluster_->SetFlags(0, {"--listen-peer-urls=" + FreeUrl()});
  ASSERT_TRUE(cluster_->Start(0).ok());
  await_log("this member does not listen at");
  await_log("none has come to");

  // The member list must not adopt an advertised URL at which the member does not listen.
  cluster_->Kill(0);
  cluster_->SetFlags(0, {"--initial-advertise-peer-urls=" + FreeUrl()});
  ASSERT_TRUE(cluster_->Start(0).ok());
  ExpectServing(0);
  cluster_->Signal(0, SIGTERM);  // Any update of the member list would have happened by now.
  cluster_->process(0).Wait(kMovePatience);
  ExpectListed(at_);
}

TEST_F(MovedMembersTest, FlagsOfBeforeAnUpdateOfTheListCount) {
  Begin(3);
  const auto list = client_->cluster().List();
  ASSERT_TRUE(list.ok()) << list.status();
  const auto first = std::find_if(list->members.begin(), list->members.end(),
                                  [&](const Member& member) { return member.name == cluster_->name(0); });
  ASSERT_NE(first, list->members.end());
  const std::string both[] = {FreeUrl(), FreeUrl()};
  // Update the member's listed address, but restart it with its old flags. The list must return to the old address.
  ASSERT_TRUE(client_->cluster().Update(first->id, {both[0]}).ok());
  cluster_->Kill(0);
  ASSERT_TRUE(cluster_->Start(0).ok());
  ExpectServing(0);
  ExpectListed(at_);

  // An address set by `member update` survives a restart if the member listens on it.
  const std::string listens = absl::StrCat("--listen-peer-urls=", at_[0], ",", both[1]);
  cluster_->Kill(0);
  cluster_->SetFlags(0, {listens});
  ASSERT_TRUE(cluster_->Start(0).ok());
  ExpectServing(0);
  ASSERT_TRUE(client_->cluster().Update(first->id, {both[1]}).ok());
  cluster_->Kill(0);
  ASSERT_TRUE(cluster_->Start(0).ok());
  ExpectServing(0);
  cluster_->Signal(0, SIGTERM);  // Any update of the member list would have happened by now.
  cluster_->process(0).Wait(kMovePatience);
  ASSERT_TRUE(cluster_->Start(0).ok());
  ExpectServing(0);
  std::map<int, std::string> want = at_;
  want[0] = both[1];
  ExpectListed(want);
}

}  // namespace
}  // namespace keel::test
