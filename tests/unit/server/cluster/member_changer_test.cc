#include "server/cluster/membership/member_changer.h"

#include <gtest/gtest.h>

#include "absl/strings/str_cat.h"
#include "base/errors.h"
#include "server/cluster/peer/member_forward.h"
#include "tests/unit/server/member/free_port.h"
#include "tests/unit/server/store/one_member.h"

namespace keel::server {
namespace {

Url UnusedUrl() {
  const absl::StatusOr<Url> url = ParseUrl(absl::StrCat("http://127.0.0.1:", FreePort()));
  KEEL_CHECK_OK(url);
  return *url;
}

TEST(MemberChangerTest, ALeaderThatIsGoneLeavesTheOutcomeUnknown) {
  constexpr raft::MemberId kLeader{2};
  OneMember member;
  member.node().SetLeader(kLeader, raft::Term{2});
  PeerNetworkOptions options;
  options.cluster_id = member.member()->cluster_id;
  options.self = raft::MemberId{1};
  options.listen = {UnusedUrl()};
  options.peers = {{.id = kLeader, .urls = {UnusedUrl()}}};
  const auto peers = PeerNetwork::Start(options, nullptr);
  ASSERT_TRUE(peers.ok()) << peers.status();
  const auto changer = MemberChanger::Start({.cluster_id = options.cluster_id, .member_id = 1}, &Clock::Real(),
                                            &member.node(), &member.store(), &member.proposer(), peers->get());
  peer::ChangeRequest request;
  request.mutable_remove()->set_id(1);
  Awaited<absl::Status> result;
  changer->Change(request, {},
                  [result](const absl::StatusOr<peer::ChangeResponse>& answer) { result.Set(answer.status()); });
  EXPECT_EQ(result.Get(), errors::kTimedOut());
}

// The leader's part, on a member that has its peers' state but no connections; a change that is allowed ends as that of
// a leader that has just lost its place.
class LeaderTest : public ::testing::Test {
 protected:
  explicit LeaderTest(std::vector<storage::MemberRecord> others =
                          {{.id = 2, .name = "m2", .peer_urls = {"http://10.0.0.2:2380"}, .learner = true}})
      : member_({.others = std::move(others)}) {
    PeerNetworkOptions options;
    options.cluster_id = member_.member()->cluster_id;
    options.self = raft::MemberId{1};
    options.listen = {UnusedUrl()};
    auto peers = PeerNetwork::Start(options, nullptr);
    KEEL_CHECK_OK(peers);
    peers_ = *std::move(peers);
    changer_ = MemberChanger::Start({.cluster_id = options.cluster_id, .member_id = 1}, &Clock::Real(), &member_.node(),
                                    &member_.store(), &member_.proposer(), peers_.get());
  }

  Awaited<absl::Status> Ask(const peer::ChangeRequest& request) {
    Awaited<absl::Status> result;
    changer_->ChangeAsLeader(
        request, absl::InfiniteFuture(),
        [result](const absl::StatusOr<peer::ChangeResponse>& answer) { result.Set(answer.status()); });
    return result;
  }
  // As Raft's clock goes on.
  absl::Status Await(const Awaited<absl::Status>& result) {
    while (!result.WaitFor(std::chrono::milliseconds(5))) member_.node().Tick(absl::Milliseconds(100));
    return result.Get();
  }

  OneMember member_;
  std::unique_ptr<PeerNetwork> peers_;
  std::unique_ptr<MemberChanger> changer_;
};

TEST_F(LeaderTest, PromotesALearnerThatHasCaughtUpSinceTheLastTick) {
  for (int i = 0; i < 20; ++i) member_.Put("k", "v");
  peer::ChangeRequest request;
  request.mutable_promote()->set_id(2);
  member_.node().SetFollowers({{.id = raft::MemberId{2}, .match = raft::Index{3}}});
  EXPECT_EQ(Await(Ask(request)), errors::kLearnerLags()) << "it is still as far behind after the tick";

  const Awaited<absl::Status> result = Ask(request);
  EXPECT_FALSE(result.WaitFor(std::chrono::milliseconds(50)));
  member_.node().SetFollowers({{.id = raft::MemberId{2}, .match = member_.node().applied()}});
  EXPECT_EQ(Await(result), NotLeaderError());
}

class StrictLeaderTest : public LeaderTest {
 protected:
  StrictLeaderTest()
      : LeaderTest(
            {{.id = 2, .peer_urls = {"http://10.0.0.2:2380"}}, {.id = 3, .peer_urls = {"http://10.0.0.3:2380"}}}) {}
};

TEST_F(StrictLeaderTest, GoesByTheFlagOfTheMemberThatWasAsked) {
  peer::ChangeRequest request;
  request.mutable_add()->add_peerurls("http://10.0.0.4:2380");
  const absl::Status refused = errors::kTooFewStarted();
  EXPECT_EQ(Await(Ask(request)), refused) << "the leader's own, when nothing is said";
  request.set_strict(true);
  EXPECT_EQ(Await(Ask(request)), refused);
  request.set_strict(false);
  EXPECT_EQ(Await(Ask(request)), NotLeaderError());
}

TEST(MemberChangerTest, TheLeaderIsToldHowStrictTheAskedMemberIs) {
  struct Leader final : MemberChangeTarget {
    void ChangeAsLeader(peer::ChangeRequest request, absl::Time,
                        absl::AnyInvocable<void(absl::StatusOr<peer::ChangeResponse>)> done) override {
      asked.Set(request);
      done(absl::FailedPreconditionError("etcdserver: no"));
    }
    Awaited<peer::ChangeRequest> asked;
  } leader;
  constexpr raft::MemberId kLeader{2};
  OneMember member;
  member.node().SetLeader(kLeader, raft::Term{2});
  PeerNetworkOptions options;
  options.cluster_id = member.member()->cluster_id;
  options.self = kLeader;
  options.listen = {UnusedUrl()};
  const auto there = PeerNetwork::Start(options, nullptr);
  ASSERT_TRUE(there.ok()) << there.status();
  (*there)->SetChangeTarget(&leader);
  options.peers = {{.id = kLeader, .urls = options.listen}};
  options.self = raft::MemberId{1};
  options.listen = {UnusedUrl()};
  const auto here = PeerNetwork::Start(options, nullptr);
  ASSERT_TRUE(here.ok()) << here.status();
  const auto changer =
      MemberChanger::Start({.cluster_id = options.cluster_id, .member_id = 1, .rules = {.strict = false}},
                           &Clock::Real(), &member.node(), &member.store(), &member.proposer(), here->get());
  peer::ChangeRequest request;
  request.mutable_add()->add_peerurls("http://10.0.0.4:2380");
  Awaited<absl::Status> result;
  changer->Change(request, {},
                  [result](const absl::StatusOr<peer::ChangeResponse>& answer) { result.Set(answer.status()); });
  EXPECT_EQ(result.Get().message(), "etcdserver: no");
  EXPECT_TRUE(leader.asked.Get().has_strict());
  EXPECT_FALSE(leader.asked.Get().strict());
}

}  // namespace
}  // namespace keel::server
