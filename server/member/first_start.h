#pragma once

// The start of a member whose data directory is empty: it founds a cluster, or joins a running one.

#include "absl/status/status.h"
#include "server/cluster/founding/founding_service.h"
#include "server/member/bootstrap.h"
#include "server/member/config.h"

namespace keel::server {

// Makes config.data_dir a member's directory, and sets `data_dir`, `log`, `store` and `peers` of `out`. A mistake in
// the flags leaves no trace on disk. The errors are those of Bootstrap().
// REQUIRES: the directory holds no identity.
absl::Status StartFirstTime(const Config& config, storage::RaftLogObserver* observer, Bootstrapped* out);

// Sets out->founding at every start, after log and state have been recovered. A member that is alone, or is forced to
// be, founds its cluster here.
absl::Status OpenFounding(const Config& config, Bootstrapped* out);

FoundingService::Options FoundingOptionsOf(const Config& config, const Bootstrapped& member,
                                           std::shared_ptr<TlsSource> tls);

}  // namespace keel::server
