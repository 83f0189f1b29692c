// Each story is an accident that the rules survive, and that breaks an invariant once its mistake is planted.

#include <gtest/gtest.h>
#include <functional>
#include <stdexcept>
#include "tests/proof/sim/joining/operator.h"

namespace keel::sim::join {
namespace {

struct Accident {
  explicit Accident(Mistake mistake) : site(&world, 3, 3, mistake) {}

  void Pass() { world.RunFor(20 * kSecond); }
  Host& Settle() {
    Require(world.RunUntil([this] { return site.Settled(3) != nullptr; }, 90 * kSecond), "heals-by-itself");
    return *site.Settled(3);
  }
  void Power(std::initializer_list<size_t> hosts, bool is_on) {
    for (const size_t index : hosts) {
      site.hosts[index].is_powered = is_on;
      site.Crash(site.hosts[index]);
    }
    Pass();
  }

  // Two hosts return on older copies, and the third one after them.
  void SetTwoBack(bool has_note) {
    const std::array copies = {*site.hosts[0].data, *site.hosts[1].data};
    Pass();
    Power({0, 1, 2}, false);
    for (const size_t index : {0, 1}) site.SetBack(site.hosts[index], copies[index], has_note);
    Power({0, 1}, true);
    Power({2}, true);
  }

  World world{{.seed = 1}};
  Site site;
  Operator person{&world, &site};
};

void ExpectOnlyTheMistakeBreaks(Mistake mistake, const std::string& invariant,
                                const std::function<void(Accident&)>& story) {
  for (const Mistake planted : {Mistake::kNone, mistake}) {
    std::string broken;
    try {
      Accident accident(planted);
      accident.Settle();
      accident.Pass();
      story(accident);
      accident.person.CheckWrites(accident.Settle().data->state);
    } catch (const std::logic_error& error) {
      broken = error.what();
    }
    EXPECT_EQ(broken, planted == Mistake::kNone ? "" : invariant);
  }
}

TEST(AccidentTest, AnUnusedTokenStaysInTheFlags) {
  ExpectOnlyTheMistakeBreaks(Mistake::kTokenOutlivesOutage, "heals-by-itself", [](Accident& it) {
    it.Power({0, 1}, false);
    const std::string token = it.person.AskDoctor().value_or(server::WayOut()).token;
    it.Power({0, 1}, true);
    it.site.token = token;
    it.Power({2}, false);
    it.Power({0, 1}, false);
    it.Power({2}, true);
    it.Power({0, 1}, true);
  });
}

TEST(AccidentTest, OneMemberIsLostOneLagsAndOneHasABadByte) {
  ExpectOnlyTheMistakeBreaks(Mistake::kAdviceSkipsDamagedLogs, "no-write-lost", [](Accident& it) {
    it.Power({2}, false);
    it.Power({0, 1}, false);
    it.site.Wipe(it.site.hosts[0]);
    it.site.hosts[1].data->log.pop_back();
    it.site.hosts[1].data->log_is_damaged = true;
    it.Power({0, 1, 2}, true);
    while (it.person.FollowAdvice()) continue;
  });
}

TEST(AccidentTest, OnlyARemovedMemberHoldsTheLaterWrites) {
  ExpectOnlyTheMistakeBreaks(Mistake::kAdviceSkipsFormerMembers, "no-write-lost", [](Accident& it) {
    it.Power({2}, false);
    it.site.may_remove = true;
    for (Host& host : it.site.hosts) host.declared_size = 1;
    EXPECT_TRUE(it.world.RunUntil([&it] { return it.site.hosts[1].record.has_left(); }, 90 * kSecond));
    it.site.Wipe(it.site.hosts[0]);
    for (Host& host : it.site.hosts) host.declared_size = 3;
    it.Power({2}, true);
    while (it.person.FollowAdvice()) continue;
  });
}

TEST(AccidentTest, TheFounderIsRemoved) {
  ExpectOnlyTheMistakeBreaks(Mistake::kForgetsFormerCluster, "no-second-cluster", [](Accident& it) {
    Host& founder = it.site.hosts[0];
    founder.has_founders_flags = true;
    EXPECT_TRUE(
        it.Settle().member->core().ProposeMembership({.remove = {raft::MemberId(founder.data->member_id)}}, {}).ok());
    it.Pass();
  });
}

TEST(AccidentTest, TwoLogVolumesAreMountedLate) {
  ExpectOnlyTheMistakeBreaks(Mistake::kRepairsWithoutLeader, "heals-by-itself", [](Accident& it) {
    it.site.hosts[0].has_log_volume = it.site.hosts[1].has_log_volume = false;
    it.Power({0, 1, 2}, true);
    it.site.hosts[0].has_log_volume = it.site.hosts[1].has_log_volume = true;
  });
}

TEST(AccidentTest, TwoDirectoriesAreSetBack) {
  ExpectOnlyTheMistakeBreaks(Mistake::kIgnoresVolumeNote, "heals-by-itself",
                             [](Accident& it) { it.SetTwoBack(/*has_note=*/true); });
}

TEST(AccidentTest, TwoMachinesAreSetBackAndTheOperatorKeepsTheThird) {
  ExpectOnlyTheMistakeBreaks(Mistake::kGivesForkUpUnasked, "no-write-lost", [](Accident& it) {
    it.SetTwoBack(/*has_note=*/false);
    State held;
    for (const Host& host : it.site.hosts) {
      for (const auto& writes : {host.data->state.writes, WritesInLog(*host.data)})
        held.writes.insert(held.writes.end(), writes.begin(), writes.end());
    }
    it.person.CheckWrites(held);
    for (const size_t index : {0, 1}) it.site.Wipe(it.site.hosts[index]);
    it.Pass();
    while (it.person.FollowAdvice()) continue;
  });
}

TEST(AccidentTest, AMemberIsRecoveredWhileTheOthersAreOnlyCutOff) {
  ExpectOnlyTheMistakeBreaks(Mistake::kRivalsServeOn, "one-side-serves", [](Accident& it) {
    const Host& alone = it.site.hosts[2];
    for (const size_t other : {0, 1}) it.site.is_cut[2][other] = it.site.is_cut[other][2] = true;
    it.Pass();
    it.site.token = it.site.StandingOf(alone).recovery_token();
    it.Pass();
    EXPECT_TRUE(it.site.StandingOf(alone).leads());
    it.site.is_cut = {};
    it.Pass();
    Require(alone.member == nullptr, "one-side-serves");
    it.Power({0, 1}, false);
    Require(alone.member == nullptr, "a-stopped-side-stays-so");
    it.Power({0, 1}, true);
    // The operator gives up the writes that only the recovered member holds.
    for (const int64_t write : alone.data->state.writes) it.site.acknowledged.erase(write);
    EXPECT_TRUE(it.person.FollowAdvice());
  });
}

TEST(AccidentTest, CopiesOfAllVolumesAreStarted) {
  ExpectOnlyTheMistakeBreaks(Mistake::kCopyIgnoresOriginal, "no-copy-takes-a-seat", [](Accident& it) {
    for (const Host& host : it.site.hosts) it.site.StartCopy(host);
  });
}

}  // namespace
}  // namespace keel::sim::join
