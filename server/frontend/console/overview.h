#pragma once

#include <string>
#include <vector>

#include "absl/time/time.h"
#include "server/frontend/ops/checkup/checkup.h"
#include "server/frontend/ops/checkup/member_rates.h"
#include "storage/state/state_store.h"

namespace keel::server {

// Turns successive samples of the members' metrics into the JSON of /ui/api/overview. Does no I/O. Thread-compatible.
class Overview {
 public:
  // `facts.members` are in the order of `members`, and `taken` is monotonic time. Rates cover the time since the
  // previous call, and are left out if that was long ago.
  std::string Render(const std::vector<storage::MemberRecord>& members, const ClusterFacts& facts, absl::Time taken);

 private:
  std::vector<MemberSample> before_;  // The previous samples. Their `endpoint` field is reused for the member id.
};

}  // namespace keel::server
