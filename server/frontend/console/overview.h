#pragma once

#include <string>
#include <vector>

#include "absl/time/time.h"
#include "server/frontend/ops/checkup/checkup.h"
#include "server/frontend/ops/checkup/member_rates.h"
#include "storage/state/state_store.h"

namespace keel::server {

// Turns one gathering of facts after the other into the JSON of /ui/api/overview. Pure; thread-compatible.
class Overview {
 public:
  // `facts.members` are in the order of `members`; `taken` is of a monotonic clock. Rates cover the time since the call
  // before, and are left out when that is long ago.
  std::string Render(const std::vector<storage::MemberRecord>& members, const ClusterFacts& facts, absl::Time taken);

 private:
  std::vector<MemberSample> before_;  // Each `endpoint` is a member id.
};

}  // namespace keel::server
