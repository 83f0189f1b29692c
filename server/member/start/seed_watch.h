#pragma once

// Empty members at the addresses of --join, the seeds, form a cluster unless they hear of one. So a leader whose
// members have all left those addresses keeps calling them, and reports that the flag is out of date.

#include <vector>
#include "absl/synchronization/mutex.h"
#include "absl/time/time.h"
#include "server/cluster/joining/join_peers.h"
#include "server/store/metrics.h"
#include "storage/state/state_store.h"

namespace keel::server {

// Only labels() is thread-safe.
class SeedWatch {
 public:
  struct Facts {
    bool leads = false;  // The member leads, and has --join.
    uint64_t cluster_id = 0;
    std::vector<storage::MemberRecord> members;
    bool misses_member = false;
    std::vector<JoinPeers::Seed> seeds;
  };

  // A seed that does not answer for less than `patience` is not reported.
  explicit SeedWatch(absl::Duration patience) : patience_(patience) {}

  void Observe(const Facts& facts, absl::Time now);

  // Returns true if no member was at the seeds in the last survey.
  bool is_astray() const { return is_astray_; }
  // Returns the labels of keel_join_astray_info.
  Metrics::Labels labels() const;

 private:
  const absl::Duration patience_;
  bool is_astray_ = false;
  absl::Time explained_at_ = absl::InfiniteFuture();  // A member was last at the seeds then, or may have been.
  mutable absl::Mutex mu_;
  Metrics::Labels labels_ ABSL_GUARDED_BY(mu_);
};

}  // namespace keel::server
