// Runs the rules of joining and healing under crashes, partitions, accidents with volumes, and an operator who errs
// (server/cluster/healing/README.md).

#include <gtest/gtest.h>
#include <cstdlib>
#include <iostream>
#include <stdexcept>
#include "server/cluster/joining/layout.h"
#include "tests/proof/sim/joining/operator.h"
#include "tests/proof/sim/joining/site.h"
#include "tests/support/seed.h"

namespace keel::sim::join {
namespace {

class Scenario {
 public:
  enum class Kind : uint8_t {
    kLateNames,  // DNS lacks members. No volume is lost, and the hosts are too few for two separate clusters.
    kOneLoss,    // Sizes change, and a volume suffers whenever the cluster has healed. No operator may be needed.
    kAnyLoss,    // Any volume suffers at any time. The operator follows the advice.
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
    if (kind_ != Kind::kLateNames && random_.Chance(0.15)) Slip();
    if (kind_ == Kind::kAnyLoss && random_.Chance(0.1)) LosePatience();
    Host* const leader = site_.Settled(size_);
    if (kind_ != Kind::kLateNames && leader != nullptr && random_.Chance(0.5)) Resize(*leader);
    if (kind_ == Kind::kOneLoss && leader != nullptr && random_.Chance(0.5)) Harm(AnyHost());
    while (kind_ == Kind::kAnyLoss && random_.Chance(0.2)) Harm(AnyHost());
    if (random_.Chance(0.3)) site_.Crash(AnyHost());
    if (random_.Chance(0.3)) EndPassingFaults();
    if (random_.Chance(0.15)) CutPower();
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
    if (const auto way = operator_.AskDoctor(); way.has_value() && !way->token.empty()) unused_token_ = way->token;
  }

  void Harm(Host& host) {
    const uint64_t how = random_.Below(4);
    if (how < 2 || host.data == nullptr) return site_.Wipe(host);
    world_.Trace(host.name, how == 2 ? " has a damaged state" : " has a damaged log");
    site_.Crash(host);
    ++host.data->incidents;
    (how == 2 ? host.data->state_is_damaged : host.data->log_is_damaged) = true;
    std::vector<raft::Entry>& log = host.data->log;
    if (how == 3) log.resize(log.size() - std::min<size_t>(log.size(), random_.Below(random_.Chance(0.5) ? 3 : 50)));
  }

  void CutPower() {
    for (Host& host : site_.hosts) {
      if (random_.Chance(0.3)) continue;
      site_.Crash(host);
      for (bool* const works : {&host.is_powered, &host.is_readable, &host.has_log_volume, &host.has_state_volume})
        *works = random_.Chance(works == &host.is_readable ? 0.9 : 0.75);
      world_.Trace(host.name, " restarts; power, rights, log, state: ", host.is_powered, host.is_readable,
                   host.has_log_volume, host.has_state_volume);
    }
  }
  void EndPassingFaults() {
    world_.Trace("the passing faults end");
    for (Host& host : site_.hosts)
      host.is_powered = host.is_readable = host.has_log_volume = host.has_state_volume = true;
  }

  // The operator errs while the cluster is healthy.
  void Slip() {
    Heal();
    Host& leader = *site_.Settled(size_);
    Host& host = AnyHost();
    site_.token = unused_token_;
    const uint64_t how = size_ == 1 ? 0 : random_.Below(5);
    world_.Trace("slip ", how, " with ", host.name, "; the flags have the token ", site_.token);
    if (how == 0) return site_.StartCopy(host);
    if (how == 4) return SetOthersBack(leader);
    if (how == 1) {
      site_.may_remove = host.has_founders_flags = true;
      leader.member->core().ProposeMembership({.remove = {raft::MemberId(host.data->member_id)}}, {}).IgnoreError();
      world_.RunFor(10 * kSecond);
      host.has_founders_flags = false;
      return;
    }
    const Data copy = *host.data;
    host.forces = how == 2;
    site_.Crash(host);
    Heal();
    if (how == 2 || host.data->member_id != copy.member_id) return;
    site_.Crash(host);
    *host.data = copy;
    host.data->flushed = copy.state;
    host.data->is_rolled_back = site_.may_remove = true;
  }

  // All hosts stop, and any but the leader return on older copies. The leader may return late.
  void SetOthersBack(Host& leader) {
    std::vector<Data> copies;
    copies.reserve(site_.hosts.size());
    for (const Host& host : site_.hosts) copies.push_back(*host.data);
    world_.RunFor(5 * kSecond);
    if (site_.Settled(size_) != &leader || leader.data->state.members != copies[0].state.members) return;
    for (Host& host : site_.hosts)
      &host == &leader || random_.Chance(0.2) ? site_.Crash(host)
                                              : site_.SetBack(host, copies[host.index], /*has_note=*/true);
    leader.is_powered = random_.Chance(0.5);
    world_.RunFor(15 * kSecond);
    Heal();
  }

  // The operator takes hosts and volumes for lost, which come back later.
  void LosePatience() {
    Calm();
    world_.RunFor(30 * kSecond);
    for (int steps = 0; operator_.FollowAdvice(); ++steps) Require(steps < kStepsMax, "advice-leads-out");
    Heal();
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

  void Calm() {
    world_.Trace("the crashes and partitions end");
    site_.is_cut = site_.is_unnamed = {};
    site_.crash_chance = site_.delay_chance = 0;
  }

  void Heal() {
    Calm();
    EndPassingFaults();
    for (int steps = 0; !world_.RunUntil([this] { return site_.Settled(size_) != nullptr; }, 90 * kSecond); ++steps) {
      Require(kind_ == Kind::kAnyLoss, "heals-by-itself");
      Require(steps < kStepsMax && operator_.FollowAdvice(), "advice-leads-out");
    }
    operator_.CheckWrites(site_.Settled(size_)->data->state);
  }

  static constexpr int kStepsMax = 8;

  World world_;
  Random random_;
  const Kind kind_;
  uint32_t size_ = 3;
  Site site_;
  Operator operator_{&world_, &site_};
  std::string unused_token_;  // It was advised in an outage that then ended by itself.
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
  for (const char* const what :
       {"crashes", "founds", "admits", "admits an observer", "replaces", "repeats an id", "hands over",
        "the member has been removed", "recovers", "accepts a loss", "is repaired", "copies a state", "is copied",
        "is set back", "the data directory is an older copy",
        "the cluster has been recovered from another directory"}) {
    std::cout << what << ": " << counts[what] << "\n";
    EXPECT_GT(counts[what], 0);
  }
}

std::string FirstFinding(Mistake mistake) {
  std::string broken;
  for (uint64_t seed = 1; seed <= 3000 && broken.empty(); ++seed) broken = Scenario(seed, mistake).Run();
  return broken;
}

TEST(JoiningSimTest, ALoneForkedMemberIsNoSecondMajority) { EXPECT_EQ(Scenario(16050284, Mistake::kNone).Run(), ""); }

TEST(JoiningSimTest, DataOfAFormerFoundingIsBetterThanNone) { EXPECT_EQ(Scenario(18227576, Mistake::kNone).Run(), ""); }

TEST(JoiningSimTest, PlantedMistakesAreCaught) {
  EXPECT_EQ(FirstFinding(Mistake::kForgetsPromises), "no-second-cluster");
  EXPECT_EQ(FirstFinding(Mistake::kTakesSilenceForEmpty), "no-second-cluster");
  EXPECT_EQ(FirstFinding(Mistake::kRemovesTheAbsent), "absence-removes-nobody");
}

}  // namespace
}  // namespace keel::sim::join
