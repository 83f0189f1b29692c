#include "raft/inline_write_policy.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>

namespace keel::raft {
namespace {

class InlineWritePolicyTest : public testing::Test {
 protected:
  static LogAppend AppendOfEntry5(size_t bytes = 1) {
    LogAppend append;
    append.batch.entries.push_back(
        {.id = {Term(1), Index(5)}, .type = EntryType::kCommand, .payload = Payload(std::string(bytes, 'x'))});
    return append;
  }
  bool Allows(const LogJob& job = AppendOfEntry5()) const { return policy_.Allows(job, member_); }

  void Turn(const Inbox& inbox = {}, const CoreStatus& status = {}) { policy_.OnTurn(inbox, status, now_); }
  void Receive(MessageBody body) {
    Inbox inbox;
    inbox.messages.push_back({.body = std::move(body)});
    Turn(inbox);
  }
  void ExpectPause() {
    now_ += InlineWritePolicy::kPause - absl::Nanoseconds(1);
    Turn();
    EXPECT_FALSE(Allows());
    now_ += absl::Nanoseconds(1);
    Turn();
    EXPECT_TRUE(Allows());
  }

  InlineWritePolicy::MemberState member_{.commit = Index(4), .last_write = InlineWritePolicy::kWriteTimeMax};
  absl::Time now_ = absl::UnixEpoch();
  InlineWritePolicy policy_;
};

TEST_F(InlineWritePolicyTest, AllowsOnlySmallAppendsOfEntries) {
  EXPECT_TRUE(Allows());
  EXPECT_FALSE(Allows(AppendOfEntry5(InlineWritePolicy::kBytesMax + 1)));
  EXPECT_FALSE(Allows(LogAppend{}));
  EXPECT_FALSE(Allows(LogTruncate{Index(1)}));
  EXPECT_FALSE(Allows(LogReset{}));
}

TEST_F(InlineWritePolicyTest, RefusesAfterASlowWrite) {
  member_.last_write += absl::Nanoseconds(1);
  EXPECT_FALSE(Allows());
}

TEST_F(InlineWritePolicyTest, OnlyAnIdleMemberMayDelayTheCommitOfAnEarlierEntry) {
  member_.commit = Index(3);
  EXPECT_FALSE(Allows());
  member_.is_idle = true;
  EXPECT_TRUE(Allows());
}

TEST_F(InlineWritePolicyTest, PausesAfterALocalRead) {
  Inbox inbox;
  inbox.reads.emplace_back();
  Turn(inbox);
  ExpectPause();
}

TEST_F(InlineWritePolicyTest, PausesAfterAFollowersRead) {
  Receive(ReadIndexRequest{});
  ExpectPause();
}

TEST_F(InlineWritePolicyTest, PausesAfterTheLeadersReadButNotAfterOtherHeartbeats) {
  Receive(Heartbeat{.read_round = 7});
  ExpectPause();
  Receive(Heartbeat{.quiet = true});
  Receive(Heartbeat{.read_round = 7});
  EXPECT_TRUE(Allows());
}

TEST_F(InlineWritePolicyTest, ALeaderPausesAfterConcurrentWrites) {
  CoreStatus status;
  status.last.index = Index(2);
  Turn({}, status);
  status.role = Role::kLeader;
  status.commit = Index(1);
  Turn({}, status);
  EXPECT_TRUE(Allows());
  status.last.index = Index(3);
  Turn({}, status);
  ExpectPause();
}

}  // namespace
}  // namespace keel::raft
