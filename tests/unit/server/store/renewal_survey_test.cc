#include "server/store/lease/renewal_survey.h"

#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include <string>

#include "server/store/lease/lease_table.h"

namespace keel::server {
namespace {

// Member 1 of three has been elected after term 4. It loaded its state 100 s ago; lease 7 was granted before that.
class RenewalSurveyTest : public testing::Test {
 protected:
  static constexpr char kKnows[] = "horizon { term: 4 membership_index: 1 age: 90000 } memory_age: 100000 ";

  void Answer(uint64_t member, const std::string& text, const std::string& more = "") {
    peer::RecallRenewalsResponse response;
    ASSERT_TRUE(google::protobuf::TextFormat::ParseFromString(text + more, &response));
    survey_.Add(raft::MemberId(member), response, now_);
  }
  absl::Duration Age() const { return now_ - survey_.LastRequest(lease_); }
  bool IsUnknown() const { return survey_.LastRequest(lease_) == absl::InfiniteFuture(); }

  const absl::Time now_ = absl::FromUnixSeconds(1000);
  storage::LeaseRecord lease_{.id = storage::LeaseId(7), .granted_ttl = 30, .grant_index = 5};
  RenewalSurvey survey_{{.id = raft::MemberId(1),
                         .applied = raft::Index(9),
                         .membership = {.voters = {raft::MemberId(1), raft::MemberId(2), raft::MemberId(3)}},
                         .membership_index = raft::Index(1),
                         .previous_term = raft::Term(4)},
                        now_ - absl::Seconds(100)};
};

TEST_F(RenewalSurveyTest, TheNewestRenewalOfAQuorumCounts) {
  Answer(1, kKnows, "leases { id: 7 renewal_age: 20000 }");
  EXPECT_TRUE(IsUnknown());
  Answer(2, kKnows, "leases { id: 7 renewal_age: 10000 }");
  EXPECT_EQ(Age(), absl::Seconds(10));
}

TEST_F(RenewalSurveyTest, ARestartCountsUntilAQuorumWithoutItHasAnswered) {
  Answer(1, kKnows, "leases { id: 7 renewal_age: 20000 }");
  Answer(2, "memory_age: 3000");
  EXPECT_EQ(Age(), absl::Seconds(3));
  Answer(3, kKnows);
  EXPECT_EQ(Age(), absl::Seconds(20));
}

TEST_F(RenewalSurveyTest, AMemberOfTheReleasedVersionKnowsNothing) {
  Answer(1, kKnows);
  Answer(2, "");
  EXPECT_TRUE(survey_.HasQuorum());
  EXPECT_TRUE(IsUnknown());
}

TEST_F(RenewalSurveyTest, OnlyTheHorizonOfThePreviousTermAndOfThisMembershipCounts) {
  Answer(1, "horizon { term: 3 membership_index: 1 age: 95000 } memory_age: 100000");
  Answer(2, "horizon { term: 4 membership_index: 8 age: 95000 } memory_age: 100000");
  EXPECT_TRUE(IsUnknown());
  Answer(3, kKnows);
  EXPECT_EQ(Age(), absl::Seconds(90));
}

TEST_F(RenewalSurveyTest, AGrantCountsFromItsFirstApplyAndNotForAnotherLeaseOfTheSameId) {
  Answer(1, kKnows, "leases { id: 7 grant_index: 5 grant_age: 2000 }");
  Answer(2, kKnows, "leases { id: 7 grant_index: 3 grant_age: 60000 }");
  EXPECT_EQ(Age(), absl::Seconds(2));
  Answer(3, kKnows, "leases { id: 7 grant_index: 5 grant_age: 8000 }");
  EXPECT_EQ(Age(), absl::Seconds(8));
  lease_.grant_index = 10;
  EXPECT_TRUE(IsUnknown());
}

TEST_F(RenewalSurveyTest, AnInheritedLeaseHasBetweenTheGraceAndItsTtlPlusTheGrace) {
  const auto remaining = [this](absl::Time last_request) {
    LeaseTable table(absl::ZeroDuration());
    table.Inherit(lease_, now_, absl::Seconds(1), last_request);
    return table.Find(lease_.id, now_)->remaining;
  };
  EXPECT_EQ(remaining(now_ - absl::Seconds(20)), absl::Seconds(10.5));
  EXPECT_EQ(remaining(now_ - absl::Seconds(50)), absl::Seconds(1));
  EXPECT_EQ(remaining(absl::InfiniteFuture()), absl::Seconds(31));
}

}  // namespace
}  // namespace keel::server
