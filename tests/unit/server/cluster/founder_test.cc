// Tests the protocol that founds a cluster, round by round. The full simulation tests it under faults.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <set>
#include <vector>

#include "server/cluster/founding/founder.h"

namespace keel::server {
namespace {

class FounderTest : public ::testing::Test {
 protected:
  using Response = founding::Response;
  static constexpr uint64_t kOrigin = 0x1111111122222222;
  static constexpr uint64_t kDrawn = 0x3333333322222222;

  void StartEmpty(uint64_t id, FounderOptions options = {}, uint64_t origin = kOrigin) {
    options.member_id = id;
    options.directory_id = options.seed = ++directories_;
    if (origin != 0) options.listed = {1, 2, 3};
    options_[id] = options;
    founding::Record record;
    record.set_origin(origin);
    founders_[id] = std::make_unique<Founder>(options, record);
  }
  void Restart(uint64_t id) {
    options_[id].seed += 1000;
    founders_[id] = std::make_unique<Founder>(options_[id], founders_[id]->record());
  }

  // Builds the response of admitted member `id`, which has recorded `directory` as member 1's data directory id.
  static Response Admitted(uint64_t id, uint64_t founding_id, uint64_t directory, bool has_leader) {
    Response response;
    response.set_standing(Response::ADMITTED);
    response.set_member_id(id);
    response.set_has_leader(has_leader);
    response.mutable_charter()->set_id(founding_id);
    AddSeat(1, directory, response.mutable_charter());
    return response;
  }
  static Response Released(uint64_t id) {
    Response response;
    response.set_standing(Response::RELEASED);
    response.set_member_id(id);
    return response;
  }

  // Runs up to `count` rounds of the bootstrap protocol on member `id`, a second apart. In each round it gets responses
  // from the members in `reached`, plus those in `others`.
  void Rounds(int count, uint64_t id, const std::set<uint64_t>& reached, const std::vector<Response>& others = {}) {
    for (; count > 0 && !founders_[id]->record().admitted() && Refusal(id).empty(); --count) {
      now_ += absl::Seconds(1);
      last_ = founders_[id]->Begin(now_);
      std::vector<Response> responses = others;
      for (const uint64_t peer : reached) {
        if (IdOf(peer) == 0) {
          responses.push_back(founders_[peer]->Answer(last_.request, now_));
        } else {
          *responses.emplace_back(Admitted(peer, 0, 0, false)).mutable_charter() = founders_[peer]->record().charter();
        }
      }
      founders_[id]->End(responses, now_);
    }
  }
  uint64_t IdOf(uint64_t id) { return founders_[id]->record().admitted() ? founders_[id]->record().charter().id() : 0; }
  std::string Refusal(uint64_t id) { return founders_[id]->refusal().value_or(Founder::Refusal()).reason; }

  std::map<uint64_t, FounderOptions> options_;
  std::map<uint64_t, std::unique_ptr<Founder>> founders_;
  Founder::Round last_;
  uint64_t directories_ = 100;
  absl::Time now_;
};

TEST_F(FounderTest, AllMembersFoundInThreeRoundsAndEachFoundingDiffers) {
  std::set<uint64_t> ids = {0, kOrigin};
  for (int founding = 0; founding < 3; ++founding) {
    for (const uint64_t id : {1, 2, 3}) StartEmpty(id);
    Rounds(3, 1, {2, 3});
    Rounds(1, 2, {1});
    Rounds(1, 3, {2});
    EXPECT_EQ(IdOf(3), IdOf(1));
    EXPECT_TRUE(ids.insert(IdOf(1)).second);
  }
}

TEST_F(FounderTest, AMajorityFoundsAfterTheGrace) {
  for (const uint64_t id : {1, 2}) StartEmpty(id, {.grace = absl::Seconds(10)});
  Rounds(20, 1, {});
  Rounds(10, 1, {2});
  EXPECT_EQ(IdOf(1), 0u);
  Rounds(3, 1, {2});
  EXPECT_NE(IdOf(1), 0u);
  EXPECT_EQ(DirectoryOf(founders_[1]->record().charter(), 3), std::nullopt);
}

TEST_F(FounderTest, OneParticipantThatWaitsForAllHoldsTheOthersBack) {
  for (const uint64_t id : {1, 2, 3}) StartEmpty(id, {.waits_for_all = id == 2});
  Rounds(50, 1, {2});
  EXPECT_EQ(IdOf(1), 0u);
  Rounds(3, 1, {2, 3});
  EXPECT_NE(IdOf(1), 0u);
}

TEST_F(FounderTest, TheOthersFinishTheFoundingOfAProposerThatVanishes) {
  for (const uint64_t id : {1, 2, 3}) StartEmpty(id);
  Rounds(2, 1, {2, 3});
  Rounds(1, 1, {2});
  ASSERT_NE(IdOf(1), 0u);
  for (const uint64_t id : {2, 3}) Restart(id);
  Rounds(10, 3, {2});
  EXPECT_EQ(IdOf(3), IdOf(1));
}

TEST_F(FounderTest, AnOutbidProposerAdoptsTheWinnersCharter) {
  for (const uint64_t id : {1, 2, 3}) StartEmpty(id);
  Rounds(2, 1, {2, 3});
  Rounds(2, 3, {1, 2});
  Rounds(1, 1, {2, 3});
  EXPECT_EQ(IdOf(1), 0u);
  Rounds(1, 3, {2});
  Rounds(10, 1, {2});
  EXPECT_NE(IdOf(1), 0u);
  EXPECT_EQ(IdOf(1), IdOf(3));
}

TEST_F(FounderTest, AMemberThatHasSeenAClusterFoundsNoOtherUntilThatOneIsEmpty) {
  for (const uint64_t id : {1, 2, 3}) StartEmpty(id);
  Rounds(1, 1, {}, {Admitted(3, kDrawn, 0, false)});
  Rounds(20, 1, {2});
  Rounds(20, 2, {1});
  EXPECT_EQ(IdOf(1) | IdOf(2), 0u);
  Rounds(3, 1, {2, 3});
  EXPECT_NE(IdOf(1), 0u);
}

TEST_F(FounderTest, OnlyARecordOfItsDirectoryAdmitsALateMemberOrAJoiner) {
  for (const uint64_t origin : {kOrigin, uint64_t{0}}) {
    StartEmpty(1, {}, origin);
    Rounds(10, 1, {}, {Admitted(2, kDrawn, 0, true)});
    EXPECT_EQ(last_.request.kind(), founding::Request::ENROL);
    EXPECT_EQ(IdOf(1), 0u);
    Rounds(1, 1, {}, {Admitted(2, kDrawn, directories_, true)});
    EXPECT_EQ(IdOf(1), kDrawn);

    StartEmpty(1, {}, origin);
    Rounds(1, 1, {}, {Admitted(2, kDrawn, 0, true), Admitted(3, kDrawn, directories_ - 1, false)});
    EXPECT_THAT(Refusal(1), ::testing::HasSubstr("keelctl member replace"));
  }
}

TEST_F(FounderTest, ALogOfAForgottenFoundingIsNotEnrolled) {
  StartEmpty(1, {.has_entries = true}, 0);
  Rounds(2, 1, {}, {Admitted(2, kDrawn, 0, true)});
  EXPECT_EQ(last_.request.kind(), founding::Request::SURVEY);
}

TEST_F(FounderTest, OnlyEqualInitialStatesFoundTogether) {
  for (const uint64_t id : {1, 2}) StartEmpty(id, {.is_restored = true}, kOrigin + id);
  Rounds(20, 1, {2}, {Admitted(3, kDrawn, 7, false)});
  EXPECT_EQ(IdOf(1), 0u);
  EXPECT_EQ(Refusal(1), "") << "a leftover without a leader stops the restore";
  Rounds(1, 1, {}, {Admitted(3, kDrawn, 0, true)});
  EXPECT_THAT(Refusal(1), ::testing::HasSubstr("the same backup"));
}

TEST_F(FounderTest, AReleasedMemberSetsTheRulesUnlessAnIdentityWasDrawn) {
  StartEmpty(1, {.waits_for_all = true});
  Rounds(5, 1, {}, {Released(2)});
  Rounds(5, 1, {}, {Released(2), Admitted(3, kDrawn, 0, false)});
  EXPECT_EQ(IdOf(1), 0u);
  Rounds(1, 1, {}, {Released(2), Released(3)});
  EXPECT_EQ(IdOf(1), kOrigin);
}

}  // namespace
}  // namespace keel::server
