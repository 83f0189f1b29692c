#pragma once

// The start of a member whose data directory is empty: it founds a cluster, or joins a running one.

#include "absl/status/status.h"
#include "server/bootstrap.h"
#include "server/config.h"

namespace keel::server {

// Makes config.data_dir a member's directory, and sets `data_dir`, `log`, `store` and `peers` of `out`. A mistake in
// the flags leaves no trace on disk. The errors are those of Bootstrap().
// REQUIRES: the directory holds no identity.
absl::Status StartFirstTime(const Config& config, storage::RaftLogObserver* observer, Bootstrapped* out);

}  // namespace keel::server
