// Runs the real planner and drivers on a store in memory, with instances that crash, hang and restart.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <random>

#include "absl/strings/str_cat.h"
#include "records/release/pacing.h"
#include "records/release/rollout_driver.h"

namespace keel::release {
namespace {

constexpr char kSimulatedPrefix[] = "/c/";
constexpr int kReportTicks = 3;  // A report outlives its instance by this long. A tick is a second.

class MemoryRecords {
 public:
  records::TxnResult Run(const records::Txn& txn) {
    records::TxnResult result{revision_,
                              std::ranges::all_of(txn.conditions, [this](const auto& each) { return Holds(each); })};
    if (!result.succeeded) return result;
    for (const records::Op& op : txn.ops) {
      const std::vector<records::Pair>& found = result.reads.emplace_back(Find(op.key, op.is_prefix));
      if (op.kind == records::Op::Kind::kGet) continue;
      result.revision = revision_ + 1;
      for (const records::Pair& kv : found) pairs_.erase(kv.key);
      if (op.kind == records::Op::Kind::kPut)
        pairs_[op.key] = {op.key, op.value, found.empty() ? result.revision : found[0].create_revision,
                          result.revision};
    }
    revision_ = result.revision;
    return result;
  }

  std::vector<records::Pair> Find(const std::string& key, bool is_prefix) const {
    std::vector<records::Pair> found;
    for (auto it = pairs_.lower_bound(key);
         it != pairs_.end() && (is_prefix ? it->first.starts_with(key) : it->first == key); ++it)
      found.push_back(it->second);
    return found;
  }

 private:
  bool Holds(const records::Condition& condition) const {
    int64_t newest = 0;
    for (const records::Pair& kv : Find(condition.key, condition.is_prefix)) newest = std::max(newest, kv.mod_revision);
    if (condition.relation == records::Condition::Relation::kEqual) return newest == condition.revision;
    return condition.relation == records::Condition::Relation::kLess ? newest < condition.revision
                                                                     : newest > condition.revision;
  }

  std::map<std::string, records::Pair> pairs_;
  int64_t revision_ = 1;
};

enum class Flaw : uint8_t { kNone, kRefused, kSickens, kHangs, kKills };
enum class Mishap : uint8_t { kNone, kCrash, kHang, kRestart, kAbort };

struct SimulatedInstance {
  bool serves() const { return dead_for < 0 && loading.empty() && report.healthy; }

  records::ConfigReport report;
  records::ConfigReport stored = {};
  std::string loading = {};  // The id of the files with which the program is starting.
  int ticks = 0;             // The time since the program was last started.
  int dead_for = -1;
  bool hangs = false;
  bool has_met_release = false;
};

class RolloutWorld {
 public:
  RolloutWorld(unsigned seed, Flaw flaw) : random_(seed), flaw_(flaw) {
    EXPECT_EQ(Carry(ProposeContents(Stored(), {old_files_}, std::nullopt), false), absl::OkStatus());
    for (unsigned i = 0, count = 4 + seed * 5 % 17; i < count; ++i) {
      instances_.push_back({{.instance = absl::StrCat("i", seed, "-", i),
                             .labels = {{"zone", i % 2 == 0 ? "a" : "b"}},
                             .running = old_id_,
                             .reads_kept = seed % 2 == 0 || random_() % 2 == 0}});
      Report(&instances_.back());
    }
    std::optional<records::StageSelector> first;
    if (seed % 3 == 1) first = {.labels = {{"zone", "a"}}};
    if (seed % 3 == 2) first = {.percent = records::PositionOf(kSimulatedPrefix, instances_[0].report.instance) + 1e-6};
    EXPECT_EQ(Carry(ProposeContents(Stored(), {new_files_}, first), true), absl::OkStatus());
  }

  // Returns the tick at which the rollout has ended.
  int Run(Mishap mishap = Mishap::kNone, int mishap_at = -1) {
    for (; now_ < 2000 && !store_.Find(RolloutKey(kSimulatedPrefix), false).empty(); Tick()) {
      if (now_ == mishap_at) Suffer(mishap);
    }
    const int ended_at = now_;
    for (int i = 0; i < 8; ++i) Tick();
    const StoredConfig stored = Stored();
    EXPECT_TRUE(stored.staged.empty() && stored.rollout_revision == 0);
    EXPECT_EQ(stored.recorded.at(2).state, is_released() ? kReleased : kAborted);
    for (const SimulatedInstance& each : instances_) {
      EXPECT_TRUE(each.dead_for >= 0 || each.hangs ||
                  (each.serves() && each.report.running == records::IdOfFiles(stored.files)))
          << records::EncodeReport(each.report);
      EXPECT_FALSE(is_released() && each.hangs && each.report.running != new_id_);
    }
    return ended_at;
  }

  bool is_released() { return Stored().files == new_files_; }
  int64_t quarter() const { return std::ssize(instances_) / 4; }
  int64_t most_down() const { return most_down_; }
  int64_t exposed() const { return std::ranges::count_if(instances_, &SimulatedInstance::has_met_release); }

 private:
  StoredConfig Stored() { return ReadStoredConfig(commit_, kSimulatedPrefix).value(); }

  absl::Status Carry(const Proposal& proposal, bool is_automatic) {
    const StoredConfig stored = Stored();
    std::set<std::string> warnings;
    const Pace pace{is_automatic, {.healthy_for = absl::Seconds(kReportTicks + 3), .timeout = absl::Seconds(15)}};
    return Write(commit_, stored,
                 PlanWrites(stored, ReadAndPace(commit_, stored, proposal, pace, &warnings).value(), {}).value())
        .status();
  }

  void Suffer(Mishap mishap) {
    SimulatedInstance& victim = instances_[random_() % instances_.size()];
    if (mishap == Mishap::kCrash) victim.dead_for = 0;
    if (mishap == Mishap::kHang) victim.hangs = true;
    if (mishap == Mishap::kRestart && victim.dead_for < 0) {
      RemoveReport(&victim);
      victim.loading = victim.report.running = old_id_;
      victim.ticks = 0;
    }
    if (mishap == Mishap::kAbort) {
      EXPECT_EQ(Carry(ProposeAbort(Stored()).value(), false), absl::OkStatus());
    }
  }

  // Both drivers look before either acts. One of them dies now and then, and its successor knows nothing.
  void Tick() {
    const absl::Time now = absl::FromUnixSeconds(++now_);
    std::vector<RolloutDriver*> ready;
    for (std::unique_ptr<RolloutDriver>& driver : drivers_) {
      if (driver == nullptr || random_() % 30 == 0)
        driver = std::make_unique<RolloutDriver>(lossy_commit_, kSimulatedPrefix);
      if (driver->Look(now).ok()) ready.push_back(driver.get());
    }
    for (RolloutDriver* driver : ready) driver->Act(now).IgnoreError();
    Fleet fleet{.released_id = store_.Find("/c/a", false).at(0).value == "new" ? new_id_ : old_id_,
                .staged_id = new_id_};
    for (const records::Pair& kv : store_.Find(records::StagedKey("/c/a"), false))
      fleet.selector = records::DecodeStagedChange(kv.value).value_or(records::StagedChange()).selector;
    for (SimulatedInstance& each : instances_) {
      if (each.dead_for >= 0) ++each.dead_for;
      if (each.dead_for == kReportTicks) RemoveReport(&each);
      if (each.dead_for >= 0 || each.hangs) continue;
      Live(fleet.DueAt({each.report}), &each);
      Report(&each);
    }
    most_down_ =
        std::max(most_down_, std::ssize(instances_) - std::ranges::count_if(instances_, &SimulatedInstance::serves));
  }

  void Live(const std::string& due, SimulatedInstance* instance) {
    records::ConfigReport& report = instance->report;
    const auto load = [&](const std::string& id) {
      instance->loading = id;
      instance->ticks = 0;
      instance->has_met_release |= id == new_id_;
    };
    if (report.refused != due) report.refused.clear();
    const bool is_new = instance->loading == new_id_;
    if (++instance->ticks; instance->loading.empty()) {
      if (report.running == new_id_ && flaw_ == Flaw::kSickens) report.healthy = false;
      if (report.running == new_id_ && flaw_ == Flaw::kKills) instance->dead_for = 0;
      if (report.running != due && report.refused.empty()) load(due);
    } else if (is_new && flaw_ == Flaw::kHangs) {
      if (due != new_id_) load(due);
    } else if (is_new && flaw_ == Flaw::kRefused) {
      report.refused = new_id_;
      load(old_id_);
    } else if (instance->ticks >= 3 || random_() % 2 == 0) {
      report.running = std::exchange(instance->loading, "");
      report.healthy = true;
    }
    report.changing = report.reads_kept && !instance->loading.empty();  // An agent of 0.3 says neither.
  }

  void Report(SimulatedInstance* instance) {
    if (std::exchange(instance->stored, instance->report) != instance->report)
      store_.Run({.ops = {records::Op::Put(records::ReportsPrefix(kSimulatedPrefix) + instance->report.instance,
                                           records::EncodeReport(instance->report))}});
  }

  void RemoveReport(SimulatedInstance* instance) {
    instance->stored = {};
    store_.Run({.ops = {records::Op::Delete(records::ReportsPrefix(kSimulatedPrefix) + instance->report.instance)}});
  }

  std::mt19937 random_;
  const Flaw flaw_;
  const Files old_files_ = {{"a", "old"}};
  const Files new_files_ = {{"a", "new"}};
  const std::string old_id_ = records::IdOfFiles(old_files_);
  const std::string new_id_ = records::IdOfFiles(new_files_);
  MemoryRecords store_;
  const Commit commit_ = [this](const records::Txn& txn) { return store_.Run(txn); };
  const Commit lossy_commit_ = [this](const records::Txn& txn) -> absl::StatusOr<records::TxnResult> {
    if (random_() % 25 != 0) return store_.Run(txn);
    if (random_() % 2 == 0) store_.Run(txn);
    return absl::UnknownError("the answer was lost");
  };
  std::unique_ptr<RolloutDriver> drivers_[2];
  std::vector<SimulatedInstance> instances_;
  int now_ = 0;
  int64_t most_down_ = 0;
};

TEST(RolloutSimulationTest, AGoodReleaseKeepsThreeQuartersServing) {
  for (unsigned seed = 0; seed < 12; ++seed) {
    SCOPED_TRACE(seed);
    RolloutWorld world(seed, Flaw::kNone);
    world.Run();
    EXPECT_TRUE(world.is_released());
    EXPECT_EQ(world.most_down(), world.quarter());
  }
}

TEST(RolloutSimulationTest, ABadReleaseMeetsOnlyItsFirstWave) {
  for (const Flaw flaw : {Flaw::kRefused, Flaw::kSickens, Flaw::kHangs, Flaw::kKills}) {
    for (unsigned seed = 0; seed < 6; ++seed) {
      SCOPED_TRACE(absl::StrCat("flaw ", static_cast<int>(flaw), ", seed ", seed));
      RolloutWorld world(seed, flaw);
      world.Run();
      EXPECT_FALSE(world.is_released());
      EXPECT_GE(world.exposed(), 1);
      EXPECT_LE(world.exposed(), seed % 3 == 0 ? 1 : world.quarter());
    }
  }
}

void TryEachMishapAtEachTick(unsigned seed) {
  for (const Flaw flaw : {Flaw::kNone, Flaw::kSickens}) {
    const int ticks = RolloutWorld(seed, flaw).Run();
    for (const Mishap mishap : {Mishap::kCrash, Mishap::kHang, Mishap::kRestart, Mishap::kAbort}) {
      for (int tick = 0; tick < ticks && !::testing::Test::HasFailure(); ++tick) {
        SCOPED_TRACE(absl::StrCat("seed ", seed, ", flaw ", static_cast<int>(flaw), ", mishap ",
                                  static_cast<int>(mishap), " at ", tick));
        RolloutWorld world(seed, flaw);
        world.Run(mishap, tick);
        EXPECT_LE(world.most_down(), world.quarter() + (mishap == Mishap::kAbort ? 0 : 1));
        EXPECT_FALSE(world.is_released() && (mishap == Mishap::kAbort || flaw != Flaw::kNone));
      }
    }
  }
}

TEST(RolloutSimulationTest, AMishapAtAnyTickCostsOnlyItsVictim) { TryEachMishapAtEachTick(0); }

TEST(LargerRolloutSimulationTest, AMishapAtAnyTickCostsOnlyItsVictim) {
  for (const unsigned seed : {1, 8}) TryEachMishapAtEachTick(seed);
}

}  // namespace
}  // namespace keel::release
