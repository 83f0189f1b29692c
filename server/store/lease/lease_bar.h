#pragma once

// A barred lease is never renewed again, and ends at the deadline that it has (README.md).

#include "server/cluster/versions/cluster_version.h"
#include "storage/state/state_store.h"

namespace keel::server {

class Overlay;

inline constexpr VersionedFeature kLeaseBars = {.name = "breaks of locks", .since = 4};

// A negative remaining TTL marks a barred lease. Older versions take it for a lease without a checkpoint.
inline bool IsBarred(const storage::LeaseRecord& lease) { return lease.remaining_ttl < 0; }

// Returns the remaining TTL that bars a lease for the lock's key with this create revision.
inline int64_t BarredTtlFor(int64_t key_created) { return -key_created; }
// Returns that create revision again. REQUIRES: IsBarred(lease).
inline int64_t BarredKeyOf(const storage::LeaseRecord& lease) { return -lease.remaining_ttl; }

// Returns errors::kLeaseNotFound if a layer's command would renew a barred session by giving its key a new lease.
absl::Status CheckKeepsBars(const Overlay& keys, const storage::ApplyBatch& batch);

}  // namespace keel::server
