#pragma once

// What one seed's world of whole members is like, beyond what all worlds have in common.

#include <cstdint>
#include <string>

#include "absl/time/time.h"
#include "server/store/lease/lease_keeper.h"
#include "server/store/watch/watch_hub.h"
#include "tests/proof/sim/options.h"

namespace keel::sim {

struct FullOptions {
  SimOptions sim;
  server::WatchHub::Options hub;
  server::LeaseKeeper::Options leases;
  int released_members = 0;  // The first members speak the released version of the lease messages.
  size_t value_cache_bytes = 1 << 20;
  int64_t compact_step = 100;       // Records looked at in one step of physical compaction.
  SimTime poll_max = kMillisecond;  // How late background parts look at their work.
  double lease_calls = 0;           // Share of the calls that are renewals, on top of the usual mix.
  int watches = 2;                  // Per client.
  double equivalence = 0.02;        // Chance per second and member of a check of restart or snapshot.
  absl::Duration request_timeout = absl::Seconds(3);
  bool waits_for_all = false;    // --initial-cluster-wait-for-all
  double founding_crashes = 0;   // The chance of a power cut at each write of the file FOUNDING.
  SimTime late_start = 0;        // The last initial member does not start before this time.
  SimTime volumes_lost_at = 0;   // If not zero, member 1 is cut off at this time and the others lose their directories.
  bool members_move = false;     // Members say in their hellos that they have new addresses.
  bool has_sessions = false;     // Clients also use Consul's sessions and locks.
  bool has_tree = false;         // Further clients speak ZooKeeper's protocol.

  int nodes() const { return sim.members + sim.spares; }
  double max_clock_rate() const { return 1 + sim.clock_skew; }
  std::string ToString() const;
};

FullOptions DrawFullOptions(uint64_t seed);

}  // namespace keel::sim
