// Runs the rules of --join under crashes, partitions, late names and lost volumes (server/cluster/joining/README.md).

#include <gtest/gtest.h>
#include <cstdlib>
#include <iostream>
#include <stdexcept>
#include "server/cluster/joining/layout.h"
#include "tests/proof/sim/joining/site.h"
#include "tests/support/seed.h"

namespace keel::sim::join {
namespace {

class Scenario {
 public:
  enum class Kind : uint8_t {
    kLateNames,  // DNS lacks members. No volume is lost, and the hosts are too few for two separate clusters.
    kOneLoss,    // Sizes change, and a volume is lost whenever the cluster has healed. No operator may be needed.
    kAnyLoss,    // Any volume is lost at any time. The operator follows the documented recovery.
  };

  Scenario(uint64_t seed, Mistake mistake)
      : world_({.seed = seed, .trace = std::getenv("KEEL_JOINING_SEED") != nullptr}),
        random_(seed),
        kind_(static_cast<Kind>(seed % 3)),
        site_(&world_, random_.Between(3, kind_ == Kind::kLateNames ? 5 : 6), size_, mistake) {}

  // Returns the invariant that was broken, or an empty string.
  std::string Run() {
    try {
      if (kind_ != Kind::kLateNames && random_.Chance(0.3)) {
        site_.rules.remove_dead_after = absl::Seconds(4);
        site_.may_remove = true;
      }
      for (int64_t phases = random_.Between(2, 25); phases > 0; --phases) RunFaults();
      Heal();
      return "";
    } catch (const std::logic_error& broken) {
      return broken.what();
    }
  }
  const std::map<std::string, int>& counts() const { return site_.counts; }

 private:
  Host& AnyHost() { return site_.hosts[random_.Below(site_.hosts.size())]; }

  void RunFaults() {
    Host* const leader = site_.Settled(size_);
    if (kind_ != Kind::kLateNames && leader != nullptr && random_.Chance(0.5)) Resize(*leader);
    if (kind_ == Kind::kOneLoss && leader != nullptr && random_.Chance(0.5)) site_.Wipe(AnyHost());
    while (kind_ == Kind::kAnyLoss && random_.Chance(0.2)) site_.Wipe(AnyHost());
    if (random_.Chance(0.3)) site_.Crash(AnyHost());
    site_.crash_chance = random_.Chance(0.5) ? 0 : LogUniform(random_, 0.002, 0.1);
    site_.delay_chance = random_.Chance(0.7) ? 0 : 0.1;
    const uint64_t sides = random_.Chance(0.3) ? random_.Next() : 0;
    const double broken_links = random_.Chance(0.2) ? 0.2 : 0;
    for (size_t a = 0; a < Site::kHostsMax; ++a) {
      for (size_t b = 0; b < Site::kHostsMax; ++b) {
        site_.is_cut[a][b] = ((sides >> a ^ sides >> b) & 1) != 0 || random_.Chance(broken_links);
        site_.is_unnamed[a][b] = kind_ == Kind::kLateNames && random_.Chance(0.5);
      }
    }
    world_.RunFor(random_.Between(1, 8) * kSecond);
  }

  // Changes the size in every host's file, which each host sees at another time.
  void Resize(const Host& leader) {
    for (const Host& host : site_.hosts) {
      if (server::ProfileOf(leader.data->state.layout, host.data->member_id).declared_size() != size_) return;
    }
    size_ = size_ != 3 ? 3 : site_.hosts.size() >= 5 ? 5 : kind_ == Kind::kAnyLoss ? 1 : 3;
    world_.Trace("the size becomes ", size_);
    site_.may_remove = true;
    for (Host& host : site_.hosts)
      world_.At(random_.Between(0, 5 * kSecond), [this, &host] { host.declared_size = size_; });
  }

  void Heal() {
    world_.Trace("the faults end");
    site_.is_cut = site_.is_unnamed = {};
    site_.crash_chance = site_.delay_chance = 0;
    const auto settles = [this] {
      return world_.RunUntil([this] { return site_.Settled(size_) != nullptr; }, 90 * kSecond);
    };
    if (!settles()) {
      Require(kind_ == Kind::kAnyLoss, "heals-by-itself");
      Recover();
      Require(settles(), "heals-after-recovery");
    }
    if (kind_ != Kind::kAnyLoss)
      Require(site_.Settled(size_)->data->state.writes >= site_.acknowledged(), "no-write-lost");
  }

  void Recover() {
    server::JoinSurvey members;
    for (const Host& host : site_.hosts) {
      if (host.member == nullptr) continue;
      members.answers.push_back(site_.StandingOf(host));
      Require(!members.answers.back().leads(), "heals-with-a-leader");
    }
    Require(!members.answers.empty(), "forms-when-all-are-empty");
    if (const joining::Standing* const newest = server::NewestLog(members.answers.front(), members);
        newest != nullptr) {
      site_.token = newest->recovery_token();
      return;
    }
    for (Host& host : site_.hosts) site_.Wipe(host);  // No volume holds a state.
  }

  World world_;
  Random random_;
  const Kind kind_;
  uint32_t size_ = 3;
  Site site_;
};

TEST(JoiningSimTest, OneClusterFormsAndHeals) {
  if (const uint64_t seed = NumberFromEnvironment("KEEL_JOINING_SEED", 0); seed != 0) {
    EXPECT_EQ(Scenario(seed, Mistake::kNone).Run(), "");
    return;
  }
  std::map<std::string, int> counts;
  for (uint64_t seed = TestSeed(); seed < TestSeed() + NumberFromEnvironment("KEEL_JOINING_SEEDS", 400); ++seed) {
    Scenario scenario(seed, Mistake::kNone);
    EXPECT_EQ(scenario.Run(), "") << "KEEL_JOINING_SEED=" << seed << " replays it";
    for (const auto& [what, count] : scenario.counts()) counts[what] += count;
  }
  for (const char* const what : {"crashes", "founds", "admits", "admits an observer", "replaces", "repeats an id",
                                 "hands over", "the member has been removed", "--recover names this member",
                                 "the cluster has been recovered from another member"}) {
    std::cout << what << ": " << counts[what] << "\n";
    EXPECT_GT(counts[what], 0);
  }
}

std::string FirstFinding(Mistake mistake) {
  std::string broken;
  for (uint64_t seed = 1; seed <= 3000 && broken.empty(); ++seed) broken = Scenario(seed, mistake).Run();
  return broken;
}

TEST(JoiningSimTest, PlantedMistakesAreCaught) {
  EXPECT_EQ(FirstFinding(Mistake::kForgetsPromises), "no-second-cluster");
  EXPECT_EQ(FirstFinding(Mistake::kTakesSilenceForEmpty), "no-second-cluster");
  EXPECT_EQ(FirstFinding(Mistake::kRemovesTheAbsent), "absence-removes-nobody");
}

}  // namespace
}  // namespace keel::sim::join
