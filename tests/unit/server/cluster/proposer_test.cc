#include "server/cluster/proposer.h"

#include <gtest/gtest.h>

#include <atomic>
#include <numeric>
#include <string>
#include <vector>

#include "base/errors.h"
#include "base/timed_wait.h"
#include "tests/unit/server/store/one_member.h"

namespace keel::server {
namespace {

using Result = Awaited<absl::StatusOr<ApplyResult>>;

constexpr raft::MemberId kSelf{1};
constexpr raft::MemberId kOther{2};

class ProposerTest : public testing::Test {
 protected:
  Result Submit(absl::Duration patience, size_t value_bytes = 1) {
    command::Command command;
    command.mutable_put()->set_key("k");
    command.mutable_put()->set_value(std::string(value_bytes, 'v'));
    Result result;
    member_.proposer().Submit(std::move(command), member_.clock().Now() + patience,
                              [result](absl::StatusOr<ApplyResult> applied) { result.Set(std::move(applied)); });
    return result;
  }
  void Lead(raft::MemberId leader, uint64_t term) {
    const raft::Role role = leader == kSelf ? raft::Role::kLeader : raft::Role::kFollower;
    member_.proposer().OnLeadership(role, raft::Term{term}, leader);
  }

  OneMember member_{{.proposer = {.request_bytes_max = 1000,
                                  .waiting_max = 10,
                                  .election_timeout = absl::Seconds(1),
                                  .timer_tick = absl::Milliseconds(2)}}};
};

TEST_F(ProposerTest, AnswersWithWhatApplyingCameTo) {
  const auto result = Submit(absl::Seconds(7)).Get();
  ASSERT_TRUE(result.ok()) << result.status();
  EXPECT_TRUE(result->status.ok());
  EXPECT_EQ(result->revision, 2);
  EXPECT_TRUE(std::holds_alternative<etcdserverpb::PutResponse>(result->response));
}

TEST_F(ProposerTest, RefusesALargeCommandUnproposed) {
  EXPECT_EQ(Submit(absl::Seconds(7), 1001).Get().status(), errors::kRequestTooLarge());
  EXPECT_EQ(member_.node().proposals(), 0u);
  EXPECT_TRUE(Submit(absl::Seconds(7), 900).Get().ok());
}

TEST_F(ProposerTest, WhatAnAlarmRefusesStaysOutOfTheLogUnlessTheAlarmHasGone) {
  const absl::Status no_space = absl::ResourceExhaustedError("no space");
  std::atomic<bool> stands{true};
  OneMember member({.proposer = {.request_bytes_max = 1000, .refusal = [&](const command::Command& command) {
                                   return stands && command.has_put() ? no_space : absl::OkStatus();
                                 }}});
  command::Command put;
  put.mutable_put()->set_key("k");
  EXPECT_EQ(member.Submit(put).status(), no_space);
  put.mutable_put()->set_value(std::string(1001, 'v'));
  EXPECT_EQ(member.Submit(put).status(), errors::kRequestTooLarge());
  EXPECT_EQ(member.node().proposals(), 0u);
  EXPECT_TRUE(member.Delete("k").status.ok());

  member.node().HoldReads();
  put.mutable_put()->clear_value();
  Result result;
  member.proposer().Submit(put, member.clock().Now() + absl::Seconds(7),
                           [result](absl::StatusOr<ApplyResult> applied) { result.Set(std::move(applied)); });
  stands = false;
  member.node().ReleaseReads();
  EXPECT_TRUE(result.Get().ok()) << result.Get().status();
  EXPECT_TRUE(member.Has("k"));
}

TEST_F(ProposerTest, ACommandThatGetsLostTimesOutAndNotBefore) {
  member_.node().SetDropping(true);
  member_.clock().Advance(absl::Minutes(1));
  const Result result = Submit(absl::Seconds(7));
  member_.clock().Advance(absl::Seconds(7) - absl::Nanoseconds(1));
  EXPECT_FALSE(result.WaitFor(std::chrono::milliseconds(50)));
  member_.clock().Advance(absl::Nanoseconds(1));
  EXPECT_EQ(result.Get().status(), errors::kTimedOut());
}

TEST_F(ProposerTest, ACommandTimesOutAfterTheTimerWasIdle) {
  member_.node().SetDropping(true);
  EXPECT_FALSE(Notification().WaitFor(4 * Proposer::Options().timer_tick));  // Two ticks without a call park the timer.
  const Result result = Submit(absl::Seconds(7));
  member_.clock().Advance(absl::Seconds(7));
  EXPECT_EQ(result.Get().status(), errors::kTimedOut());
}

TEST_F(ProposerTest, WithoutALeaderForTheWholeWaitItWasNeverProposed) {
  member_.node().SetDropping(true);
  Lead(raft::kNobody, 2);
  const Result result = Submit(absl::Seconds(7));
  member_.clock().Advance(absl::Seconds(7));
  EXPECT_EQ(result.Get().status(), absl::DeadlineExceededError("context deadline exceeded"));
}

TEST_F(ProposerTest, ALeaderLostMeanwhileIsNamedAsTheLikelyReason) {
  const auto expected = errors::kLeaderFailed();
  member_.node().SetDropping(true);
  Lead(kOther, 2);
  member_.clock().Advance(absl::Minutes(1));

  const Result leaderless_now = Submit(absl::Seconds(7));
  member_.clock().Advance(absl::Milliseconds(1));
  Lead(raft::kNobody, 3);
  member_.clock().Advance(absl::Seconds(7));
  EXPECT_EQ(leaderless_now.Get().status(), expected);

  Lead(kOther, 4);
  member_.clock().Advance(absl::Minutes(1));
  const Result replaced = Submit(absl::Seconds(7));
  member_.clock().Advance(absl::Seconds(1));
  Lead(kSelf, 5);
  member_.clock().Advance(absl::Seconds(6));
  EXPECT_EQ(replaced.Get().status(), expected);

  member_.clock().Advance(absl::Minutes(1));
  const Result long_after = Submit(absl::Seconds(7));
  member_.clock().Advance(absl::Seconds(7));
  EXPECT_EQ(long_after.Get().status(), errors::kTimedOut());
}

TEST_F(ProposerTest, WhatCameWithoutALeaderIsNotGivenUpWithWhatThePreviousOneHad) {
  member_.node().HoldProposals();
  Lead(kOther, 2);
  member_.clock().Advance(absl::Minutes(1));
  const Result lost = Submit(absl::Seconds(7));
  member_.clock().Advance(absl::Milliseconds(1));
  Lead(raft::kNobody, 3);
  // Calls are looked at in eight parts: one of these is in the same as the lost one.
  std::vector<Result> waiting;
  for (int i = 0; i < 8; ++i) waiting.push_back(Submit(absl::Seconds(7)));
  member_.clock().Advance(absl::Seconds(1));
  Lead(kSelf, 4);
  member_.clock().Advance(absl::Milliseconds(500));
  EXPECT_EQ(lost.Get().status(), errors::kLeaderFailed());
  member_.node().ReleaseProposals();
  for (const Result& result : waiting) EXPECT_TRUE(result.Get().ok()) << result.Get().status();
}

TEST_F(ProposerTest, LeadersInShortOrderDoNotPutOffTheEndOfWhatWasLost) {
  const auto expected = errors::kLeaderFailed();
  member_.node().SetDropping(true);
  Lead(kOther, 2);
  const Result earlier = Submit(absl::Seconds(7));
  member_.clock().Advance(absl::Minutes(1));
  EXPECT_FALSE(earlier.Get().ok());  // The loss of the first leader is dealt with.
  const Result first = Submit(absl::Seconds(7));
  member_.clock().Advance(absl::Milliseconds(300));
  Lead(kSelf, 3);
  const Result second = Submit(absl::Seconds(7));
  member_.clock().Advance(absl::Milliseconds(300));
  Lead(kOther, 4);
  member_.clock().Advance(absl::Milliseconds(200));
  EXPECT_EQ(first.Get().status(), expected);
  EXPECT_FALSE(second.WaitFor(std::chrono::milliseconds(50))) << "the third leader may still answer it";
  member_.clock().Advance(absl::Milliseconds(300));
  EXPECT_EQ(second.Get().status(), expected);
}

TEST_F(ProposerTest, WaitingCallsAreBounded) {
  member_.node().SetDropping(true);
  std::vector<Result> waiting;
  for (int i = 0; i < 10; ++i) waiting.push_back(Submit(absl::Seconds(7)));
  EXPECT_EQ(Submit(absl::Seconds(7)).Get().status(), errors::kTooManyRequests());
  member_.clock().Advance(absl::Seconds(7));
  for (const Result& result : waiting) EXPECT_FALSE(result.Get().ok());
  member_.node().SetDropping(false);
  EXPECT_TRUE(Submit(absl::Seconds(7)).Get().ok()) << "the places are free again";
}

TEST_F(ProposerTest, ACommandIsPendingUntilItsResultIsThere) {
  EXPECT_EQ(member_.proposer().waiting(), 0u);
  member_.node().SetDropping(true);
  const Result first = Submit(absl::Seconds(7));
  const Result second = Submit(absl::Seconds(7));
  EXPECT_EQ(member_.proposer().waiting(), 2u);
  member_.clock().Advance(absl::Seconds(7));
  EXPECT_FALSE(first.Get().ok());
  EXPECT_FALSE(second.Get().ok());
  EXPECT_EQ(member_.proposer().waiting(), 0u);
  member_.node().SetDropping(false);
  ASSERT_TRUE(Submit(absl::Seconds(7)).Get().ok());
  EXPECT_EQ(member_.proposer().waiting(), 0u);
}

TEST_F(ProposerTest, CommandsAreTimedByKindAndOutcome) {
  struct Seen {
    double commands = 0;
    double seconds = 0;
    void ObserveMultiple(const std::vector<double>& added, double sum) {
      commands = std::accumulate(added.begin(), added.end(), 0.0);
      seconds = sum;
    }
  };
  const auto seen = [this](command::Command::BodyCase kind, bool ok) {
    Seen times;
    member_.proposer().times()->at(kind)[ok].MoveTo(&times);
    return times;
  };
  ASSERT_TRUE(Submit(absl::Seconds(7)).Get().ok());
  ASSERT_FALSE(member_.Revoke(12345).status.ok());
  member_.node().SetDropping(true);
  const Result lost = Submit(absl::Seconds(7));
  member_.clock().Advance(absl::Seconds(7));
  ASSERT_FALSE(lost.Get().ok());
  EXPECT_EQ(seen(command::Command::kPut, true).commands, 1);
  EXPECT_EQ(seen(command::Command::kLeaseRevoke, true).commands, 0);
  EXPECT_EQ(seen(command::Command::kLeaseRevoke, false).commands, 1);
  const Seen failed = seen(command::Command::kPut, false);
  EXPECT_EQ(failed.commands, 1);
  EXPECT_EQ(failed.seconds, 7);
}

TEST_F(ProposerTest, ARefusalOfTheNodeIsATooManyRequests) {
  member_.node().SetRefusal(absl::ResourceExhaustedError("mailbox full"));
  EXPECT_EQ(Submit(absl::Seconds(7)).Get().status(), errors::kTooManyRequests());
  member_.node().SetRefusal(absl::UnavailableError("stopping"));
  EXPECT_EQ(Submit(absl::Seconds(7)).Get().status(), errors::kStopped());
}

TEST_F(ProposerTest, StopAnswersEveryCallNowAndLater) {
  member_.node().SetDropping(true);
  const Result waiting = Submit(absl::Seconds(7));
  member_.proposer().Stop();
  member_.proposer().Stop();
  EXPECT_EQ(waiting.Get().status(), errors::kStopped());
  EXPECT_EQ(Submit(absl::Seconds(7)).Get().status(), errors::kStopped());
}

uint64_t AwaitedId(Proposer& proposer) {
  return proposer.Await(absl::InfiniteFuture(), [](const auto&) {}).value_or(0);
}

TEST_F(ProposerTest, RepeatsNoIdAfterAResume) {
  const auto original = Proposer::Create({.seed = 1}, 2, &member_.clock());
  const auto resumed = Proposer::Create({.seed = 1}, 2, &member_.clock());
  const uint64_t used = AwaitedId(*original);
  member_.clock().Advance(absl::Nanoseconds(30));
  const uint64_t next = AwaitedId(*resumed);
  EXPECT_TRUE(resumed->IsWaiting(next, {}));
  EXPECT_FALSE(resumed->IsWaiting(used, {}));
}

TEST_F(ProposerTest, AnswersNoCallWithAnotherCommandOfItsId) {
  member_.node().SetDropping(true);
  const uint64_t first = AwaitedId(member_.proposer());
  const uint64_t id = 2 * AwaitedId(member_.proposer()) - first;
  Submit(absl::Seconds(7));
  command::Command command;
  command.set_request_id(id);
  command.mutable_put()->set_key("k");
  for (const char* const value : {"v", "w"}) {
    command.mutable_put()->set_value(value);
    EXPECT_EQ(member_.proposer().IsWaiting(id, raft::Payload(command.SerializeAsString())), *value == 'v');
  }
}

TEST_F(ProposerTest, KnowsNothingOfProposalsOfOthers) {
  const auto other = Proposer::Create({}, 2, &member_.clock());
  EXPECT_FALSE(other->IsWaiting(0, {}));
  EXPECT_FALSE(other->IsWaiting(1, {}));
  EXPECT_FALSE(other->IsWaiting(~uint64_t{0}, {}));
  other->Complete(12345, {});
}

}  // namespace
}  // namespace keel::server
