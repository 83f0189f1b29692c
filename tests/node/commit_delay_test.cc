#include "raft/commit_delay.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <set>
#include <vector>

#include "raft/mailbox.h"

namespace keel::raft {
namespace {

// A leader with one round of 1 ms in flight, and its writers, in steps of 50 µs. The first answer of a round leaves a
// step before the others.
class CommitDelayTest : public testing::Test {
 protected:
  struct Outcome {
    int writes = 0;
    int rounds = 0;
    absl::Duration time_on;
    absl::Duration longest_write;
  };

  // Each sends its next write `turnaround` after the answer. They start a step apart.
  void AddWriters(int count, absl::Duration turnaround) {
    for (int i = 0; i < count; ++i) coming_.insert({now_ + i * kStep, turnaround});
  }
  // Writes that come whatever the answers do.
  void AddArrivals(absl::Duration apart, absl::Duration total) {
    for (absl::Time at = now_; at < now_ + total; at += apart) coming_.insert({at, absl::InfiniteDuration()});
  }
  void StopWriters(int count) { stopping_ = count; }

  Outcome RunFor(absl::Duration time, bool may_start = true) {
    Outcome outcome;
    for (const absl::Time end = now_ + time; now_ < end; now_ += kStep) {
      if (now_ >= commits_at_) Commit(&outcome);
      while (!coming_.empty() && coming_.begin()->at <= now_) {
        waiting_.push_back(coming_.extract(coming_.begin()).value());
      }
      Observe(may_start);
      if (round_.empty() && !waiting_.empty() && now_ >= delay_.closed_until()) {
        round_.swap(waiting_);
        last_ = last_ + round_.size();
        commits_at_ = now_ + kRound;
        ++outcome.rounds;
        Observe(may_start);
      }
      if (delay_.is_on()) outcome.time_on += kStep;
    }
    return outcome;
  }

  static constexpr absl::Duration kStep = absl::Microseconds(50);
  static constexpr absl::Duration kRound = absl::Milliseconds(1);
  static constexpr absl::Duration kPrompt = absl::Microseconds(200);

  absl::Time now_ = absl::UnixEpoch();
  CommitDelay delay_{Index(0), now_};

 private:
  struct Write {
    absl::Time at;
    absl::Duration turnaround;
    bool operator<(const Write& other) const { return at < other.at; }
  };

  void Observe(bool may_start) {
    delay_.Observe({.last = last_, .commit = last_ - round_.size(), .waiting = waiting_.size(), .may_start = may_start},
                   now_);
  }
  void Commit(Outcome* outcome) {
    for (const Write& write : round_) {
      ++outcome->writes;
      outcome->longest_write = std::max(outcome->longest_write, now_ - write.at);
      if (stopping_ > 0) {
        --stopping_;
      } else {
        const absl::Time answered = &write == round_.data() ? now_ : now_ + kStep;
        coming_.insert({answered + write.turnaround, write.turnaround});
      }
    }
    round_.clear();
  }

  std::multiset<Write> coming_;
  std::vector<Write> waiting_;
  std::vector<Write> round_;
  Index last_;
  absl::Time commits_at_;
  int stopping_ = 0;
};

TEST_F(CommitDelayTest, PromptWritersShareOneRound) {
  AddWriters(10, kPrompt);
  const Outcome without = RunFor(absl::Seconds(10), /*may_start=*/false);
  EXPECT_EQ(without.time_on, absl::ZeroDuration());
  EXPECT_LE(without.writes, 5 * without.rounds);
  const Outcome with = RunFor(absl::Seconds(10));
  EXPECT_GT(with.writes, 9 * with.rounds);
  EXPECT_GT(with.writes, 1.5 * without.writes);
}

TEST_F(CommitDelayTest, ATrialOutlastsTheContentionByAtMostThreeSeconds) {
  AddWriters(10, kPrompt);
  RunFor(absl::Milliseconds(150));
  EXPECT_EQ(RunFor(absl::Seconds(10), /*may_start=*/false).time_on, absl::Milliseconds(2950));
}

TEST_F(CommitDelayTest, AWriterThatStopsDelaysOneRound) {
  AddWriters(10, kPrompt);
  RunFor(absl::Seconds(1));
  StopWriters(1);
  EXPECT_EQ(RunFor(absl::Milliseconds(10)).longest_write, CommitDelay::kWaitMax - kPrompt - kStep + kRound);
  EXPECT_EQ(RunFor(absl::Seconds(1)).longest_write, kStep + kRound);
  EXPECT_TRUE(delay_.is_on());
}

TEST_F(CommitDelayTest, ASingleWriterNeverWaits) {
  AddWriters(1, kPrompt);
  EXPECT_EQ(RunFor(absl::Seconds(5)).longest_write, kRound);
}

TEST_F(CommitDelayTest, ASlowWriterDoesNotSetThePaceOfTheOthers) {
  AddWriters(9, kPrompt);
  AddWriters(1, absl::Milliseconds(4));
  const Outcome without = RunFor(absl::Seconds(30), /*may_start=*/false);
  EXPECT_GT(RunFor(absl::Seconds(30)).writes, 0.97 * without.writes);
}

TEST_F(CommitDelayTest, IndependentArrivalsEndATrialAfterAFewRounds) {
  AddArrivals(absl::Microseconds(300), absl::Seconds(30));
  const Outcome outcome = RunFor(absl::Seconds(30));
  EXPECT_GT(outcome.time_on, absl::ZeroDuration());
  EXPECT_LT(outcome.time_on, absl::Milliseconds(250));
  EXPECT_LE(outcome.longest_write, CommitDelay::kWaitMax + 2 * kRound);
}

TEST_F(CommitDelayTest, RegularRoundsWithoutAGainEndATrial) {
  AddArrivals(absl::Milliseconds(2), absl::Seconds(1));
  EXPECT_EQ(RunFor(absl::Milliseconds(700)).time_on, absl::Milliseconds(500));
}

TEST_F(CommitDelayTest, TrialsResumeWhenTheLoadSuitsThem) {
  AddArrivals(absl::Microseconds(300), absl::Seconds(30));
  RunFor(absl::Seconds(30));
  AddWriters(10, kPrompt);
  RunFor(absl::Seconds(5));
  EXPECT_GT(RunFor(absl::Seconds(10)).time_on, absl::Seconds(9));
}

TEST_F(CommitDelayTest, NoTrialStartsWithoutWritesOrWithLargeRounds) {
  EXPECT_EQ(RunFor(absl::Seconds(1)).time_on, absl::ZeroDuration());
  RunFor(kRound);
  AddWriters(100, kPrompt);
  EXPECT_EQ(RunFor(absl::Seconds(1)).time_on, absl::ZeroDuration());
}

TEST(CommitDelayMailboxTest, EnoughDeferredProposalsAreAnnounced) {
  int arrivals = 0;
  Mailbox mailbox({.items_max = 9, .bytes_max = 1000}, [&](ProducerThread) { ++arrivals; });
  const auto propose = [&] { mailbox.PushProposal({.payload = Payload("own"), .deadline = absl::InfiniteFuture()}); };
  const auto forward_two = [&] { mailbox.PushMessages({{.body = ForwardProposal{{Payload("a"), Payload("b")}}}}); };
  const auto take = [&] {
    Inbox inbox;
    mailbox.Take(&inbox);
  };
  mailbox.DeferProposals(true, 3);
  forward_two();
  EXPECT_EQ(arrivals, 0);
  propose();
  EXPECT_EQ(arrivals, 1);
  take();
  propose();
  EXPECT_EQ(arrivals, 1);
  forward_two();
  EXPECT_EQ(arrivals, 2);
  take();

  // These arrive during the turn that lowers the number.
  forward_two();
  EXPECT_FALSE(mailbox.pending());
  mailbox.DeferProposals(true, 2);
  EXPECT_TRUE(mailbox.pending());
}

}  // namespace
}  // namespace keel::raft
