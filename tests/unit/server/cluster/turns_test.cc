#include "server/cluster/healing/turns.h"

#include <gtest/gtest.h>
#include <algorithm>
#include <optional>
#include <vector>
#include "base/random.h"

namespace keel::server {
namespace {

// Follows the steps of Lookout::Step(), one request at a time.
class TurnTaker {
 public:
  TurnTaker(uint64_t id, uint64_t voters) {
    own_.set_cluster_id(7);
    own_.set_member_id(id);
    own_.set_directory_id(id);
    for (uint64_t voter = 1; voter <= voters; ++voter) own_.add_voters(voter);
  }
  bool has_left() const { return own_.waits(); }

  void Step(const std::vector<TurnTaker>& all) {
    if (has_left()) return;
    if (turn_ == TurnStep::kLeave) {
      own_.set_waits(true);
      own_.set_asks_to_leave(false);
      own_.set_log(joining::Standing::DAMAGED);
    } else if (!survey_.has_value()) {
      own_.set_asks_to_leave(turn_ == TurnStep::kAsk);
      survey_.emplace();
    } else if (survey_->answers.size() < all.size()) {
      survey_->answers.push_back(all[survey_->answers.size()].own_);
    } else {
      turn_ = NextTurn(own_, *survey_);
      survey_.reset();
    }
  }

 private:
  joining::Standing own_;
  std::optional<Survey> survey_;
  TurnStep turn_ = TurnStep::kAsk;
};

TEST(TurnsTest, DamagedVotersLeaveUntilAQuorumIsLeftAndNoFurther) {
  for (uint64_t seed = 0; seed < 200; ++seed) {
    Random random(seed);
    const uint64_t voters = seed % 4 == 0 ? 5 : 3;
    std::vector<TurnTaker> all;
    for (uint64_t id = 1; id <= voters; ++id) all.emplace_back(id, voters);
    for (int burst = 0; burst < 150; ++burst) {
      TurnTaker& member = all[random.Below(voters)];
      for (uint64_t steps = 1 + random.Below(6); steps > 0; --steps) member.Step(all);
    }
    ASSERT_EQ(std::ranges::count_if(all, &TurnTaker::has_left), voters / 2) << "seed " << seed;
  }
}

TEST(TurnsTest, OneOfTwoVotersLeavesAlthoughItCannotBeSpared) {
  std::vector<TurnTaker> all = {{1, 2}, {2, 2}};
  for (int step = 0; step < 5; ++step) all[1].Step(all);
  EXPECT_TRUE(all[1].has_left());
}

}  // namespace
}  // namespace keel::server
