#pragma once

// A barred lease is never renewed again, and ends at the deadline that it has (README.md).

#include "server/cluster/versions/cluster_version.h"
#include "storage/state/state_store.h"

namespace keel::server {

class Overlay;

inline constexpr VersionedFeature kLeaseBars = {.name = "breaks of locks", .since = 4};

// The remaining TTL that marks a barred lease. Older versions take it for a lease without a checkpoint.
inline constexpr int64_t kBarredTtl = -1;

inline bool IsBarred(const storage::LeaseRecord& lease) { return lease.remaining_ttl == kBarredTtl; }

// Returns errors::kLeaseNotFound if a layer's command would renew a barred session by giving its key a new lease.
absl::Status CheckKeepsBars(const Overlay& keys, const storage::ApplyBatch& batch);

}  // namespace keel::server
