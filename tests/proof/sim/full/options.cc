#include "tests/proof/sim/full/options.h"

#include "absl/strings/str_cat.h"
#include "base/random.h"
#include "tests/proof/sim/ledger.h"

namespace keel::sim {
namespace {

void DrawRates(Random& random, double exists, std::initializer_list<FaultKind> kinds, SimOptions* options) {
  for (const FaultKind kind : kinds) options->faults[kind] = random.Chance(exists) ? LogUniform(random, 0.05, 0.5) : 0;
}

void DrawMembersAndDisks(Random random, FullOptions* o) {
  using enum FaultKind;
  SimOptions& s = o->sim;
  o->waits_for_all = random.Chance(0.3);
  o->members_move = random.Chance(0.3);
  if (random.Chance(0.2)) o->founding_crashes = 0.2;
  if (random.Chance(0.15)) o->late_start = random.Between(0, 8 * kSecond);
  s.safety += o->late_start;
  if (random.Chance(0.3)) {
    s.spares = 3;
    DrawRates(random, 0.6, {kAddLearner, kAddVoter, kRemove, kReplace}, &s);
  }
  if (random.Chance(0.4)) {
    s.spares = 3;
    s.damages_majority = random.Chance(0.25);
    DrawRates(random, 0.25,
              {kBitRot, kTailRot, kZeroes, kLostFile, kLostLog, kLostState, kOlderLog, kOlderState, kRollback, kWipe}, &s);
  }
  if (s.members >= 3 && random.Chance(0.08)) {
    o->volumes_lost_at = random.Between(5 * kSecond, 8 * kSecond);
    if (random.Chance(0.5)) o->late_start = o->volumes_lost_at;
    s.damages_majority = true;
    s.safety = 20 * kSecond;
  }
}

}  // namespace

FullOptions DrawFullOptions(uint64_t seed) {
  FullOptions o;
  o.sim = DrawOptions("full", seed);
  SimOptions& s = o.sim;
  Random random(Mix(HashOf("whole members"), seed));
  static constexpr int kMembers[] = {1, 2, 3, 3, 3, 3, 3, 3, 3, 5};
  s.members = kMembers[random.Below(std::size(kMembers))];
  s.clients = static_cast<int>(random.Between(2, 8));
  s.safety = random.Between(8, 30) * kSecond;
  s.think = static_cast<SimTime>(LogUniform(random, 10 * kMillisecond, 500 * kMillisecond));
  s.patience = random.Between(500, 5000) * kMillisecond;
  s.segment_bytes = size_t{8} << 10;
  s.log_entries_kept = random.Chance(0.5) ? random.Below(20) + 2 : 1000;
  s.apply_max = random.Chance(0.2) ? kSecond : random.Between(1, 30) * kMillisecond;
  if (s.core.append_bytes_max < 100) s.core.append_bytes_max = 2000;
  // Disk operations that fail, and campaigns out of turn, are the business of other profiles.
  for (const FaultKind kind : {FaultKind::kDiskError, FaultKind::kDiskFull, FaultKind::kCampaign}) s.faults[kind] = 0;
  const auto tiny = [&] { return random.Chance(0.3); };
  if (tiny()) o.hub.ring_bytes_max = random.Chance(0.5) ? 1 : 500;
  if (tiny()) o.hub.stream_buffer_bytes_max = random.Chance(0.5) ? 1 : 1000;
  if (tiny()) o.hub.fragment_bytes = 64;
  o.hub.progress_interval = random.Chance(0.5) ? absl::Milliseconds(700) : absl::Seconds(10);
  o.leases.check_interval = absl::Milliseconds(random.Between(20, 500));
  o.leases.checkpoint_interval = random.Chance(0.5) ? absl::Seconds(1) : absl::Minutes(5);
  if (tiny()) o.leases.expiries_per_entry_max = 1;
  if (tiny()) o.value_cache_bytes = 0;
  if (tiny()) o.compact_step = 1;
  s.log_bytes_kept_max = tiny() ? 4000 : 1 << 30;
  // Followers that were away for a moment only then need a snapshot. From a source of its own: old seeds stay what they
  // were.
  Random later(Mix(HashOf("short logs"), seed));
  if (later.Chance(0.25)) {
    s.log_entries_kept = 1;
    s.flush = 0.3;
    s.log_bytes_kept_max = 500;
  }
  if (later.Chance(0.5)) o.hub.stream_backlog_bytes = later.Below(300);
  s.producer_takes_turn = static_cast<double>(later.Below(3)) / 2;
  if (later.Chance(0.15)) o.released_members = static_cast<int>(later.Between(1, s.members));
  if (later.Chance(0.3)) o.lease_calls = 0.5;
  o.poll_max = tiny() ? 200 * kMillisecond : kMillisecond;
  DrawMembersAndDisks(Random(Mix(HashOf("members and disks"), seed)), &o);
  return o;
}

std::string FullOptions::ToString() const {
  return absl::StrCat(sim.ToString(), " ring=", hub.ring_bytes_max, " stream=", hub.stream_buffer_bytes_max,
                      " backlog=", hub.stream_backlog_bytes, " fragment=", hub.fragment_bytes,
                      " progress=", absl::FormatDuration(hub.progress_interval),
                      " lease_check=", absl::FormatDuration(leases.check_interval),
                      " lease_checkpoint=", absl::FormatDuration(leases.checkpoint_interval),
                      " expiries=", leases.expiries_per_entry_max, " cache=", value_cache_bytes,
                      " compact_step=", compact_step, " log_kept_max=", sim.log_bytes_kept_max,
                      " released=", released_members, " producer_takes_turn=", sim.producer_takes_turn,
                      " poll=", poll_max, " wait_for_all=", waits_for_all, " founding_crashes=", founding_crashes,
                      " late_start=", late_start, " volumes_lost_at=", volumes_lost_at, " move=", members_move);
}

}  // namespace keel::sim
