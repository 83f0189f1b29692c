#pragma once

// The start of a member whose data directory is empty: it founds a cluster, or joins a running one.

#include "absl/status/status.h"
#include "server/cluster/founding/founding_service.h"
#include "server/member/bootstrap.h"
#include "server/member/config.h"

namespace keel::server {

// Initializes config.data_dir, and sets `data_dir`, `log`, `store` and `peers` of `out`. Writes nothing if the flags
// are invalid. Returns the same errors as Bootstrap(). REQUIRES: the directory has no MEMBER file.
absl::Status StartFirstTime(const Config& config, std::optional<Joined> joined, storage::RaftLogObserver* observer,
                            Bootstrapped* out);

// Opens the FOUNDING file as out->founding. Called at every start, after the log and state are recovered. A sole
// member, or one started with --force-new-cluster, forms its cluster here.
absl::Status OpenFounding(const Config& config, Bootstrapped* out);

FoundingService::Options FoundingOptionsOf(const Config& config, const Bootstrapped& member,
                                           std::shared_ptr<TlsSource> tls);

}  // namespace keel::server
