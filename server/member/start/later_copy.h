#pragma once

// A copy of a data directory writes into the archive under the same id. If it has served in the place of its original,
// the original lacks its writes, even with a longer log or with higher sequence numbers.

#include <cstdint>
#include <string>
#include "absl/time/time.h"
#include "proto/joining.pb.h"
#include "server/upkeep/archive/format.h"
#include "server/upkeep/archive/location.h"

namespace keel::server {

struct LastRun {
  archive::FileName held;  // It has the directory's last sequence number, and the last entry of its log.
  uint64_t last_term = 0;
  joining::Ancestry ancestry;
  std::string spool;  // The files in there have not reached the archive.
  absl::Time alive;   // The directory was in use at least until then.
};

// Returns the last revision of a copy that has begun after `run`, and has served. Returns zero if there is none.
// Users, leases and namespaces change without a new revision, so no header proves that a copy was idle.
// A file that cannot be read, or that ends after `now`, is no evidence. It reads only a few headers.
int64_t FindLaterCopy(const archive::Location& place, const LastRun& run, absl::Time now);

}  // namespace keel::server
