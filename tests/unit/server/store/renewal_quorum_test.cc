#include "server/store/lease/renewal_quorum.h"

#include <gtest/gtest.h>

#include "tests/unit/server/store/one_member.h"

namespace keel::server {
namespace {

// These voters confirm a renewal only when the test says so.
struct SlowVoters final : LeaseForwarder {
  void Renew(raft::MemberId, std::vector<storage::LeaseId>, absl::Time,
             absl::AnyInvocable<void(absl::StatusOr<std::vector<int64_t>>)>) override {}
  void TimeToLive(raft::MemberId, storage::LeaseId, absl::Time,
                  absl::AnyInvocable<void(absl::StatusOr<LeaseTimeToLive>)>) override {}
  void RecordRenewals(raft::MemberId to, const peer::RecordRenewalsRequest&, absl::Time, Recorded done) override {
    answer[to.value()] = std::move(done);
  }

  std::map<uint64_t, Recorded> answer;
};

TEST(RenewalQuorumTest, TheOutcomeWaitsForAMajority) {
  using Outcome = RenewalQuorum::Outcome;
  OneMember member({.simulates_leases = true});  // The member's own lease keeper stands still.
  member.node().SetOtherVoters({raft::MemberId(2), raft::MemberId(3)});
  RenewalMemory memory(raft::MemberId(1), &member.clock(), &member.store());
  memory.Attach(&member.node());
  SlowVoters voters;
  const RenewalQuorum::Parts parts{&member.clock(), &member.node(), &member.store(), &voters, &memory};
  const auto quorum = std::make_shared<RenewalQuorum>(parts, raft::Term(1), member.clock().Now(), absl::Seconds(1));
  member.clock().Advance(absl::Seconds(1));  // The survey ends by its timeout.
  ASSERT_TRUE(quorum->PollSurvey([] {}).has_value());

  for (const absl::Status& last_answer : {absl::OkStatus(), absl::UnavailableError("down")}) {
    std::optional<Outcome> outcome;
    quorum->Record({storage::LeaseId(9)}, [&](Outcome result) { outcome = result; });
    voters.answer.at(2)(absl::UnavailableError("down"));
    EXPECT_EQ(outcome, std::nullopt);
    voters.answer.at(3)(last_answer);
    EXPECT_EQ(outcome, last_answer.ok() ? Outcome::kConfirmed : Outcome::kFailed);
  }
}

}  // namespace
}  // namespace keel::server
