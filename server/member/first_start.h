#pragma once

// The start of a member whose data directory is empty: it founds a cluster, or joins a running one.

#include "absl/status/status.h"
#include "proto/joining.pb.h"
#include "server/cluster/founding/founding_service.h"
#include "server/member/bootstrap.h"
#include "server/member/config.h"

namespace keel::server {

// Finds this member by its peer URLs in a running cluster's member list. --initial-cluster must match the list, so that
// joining the wrong cluster fails early.
absl::StatusOr<Joined> FindInCluster(const Config& config, const joining::Standing& list);

// Makes out->data_dir the directory of a member of `joined`, or else of --initial-cluster, and opens its state.
// REQUIRES: the directory is open and has no identity.
absl::Status StartFirstTime(const Config& config, std::optional<Joined> joined, Bootstrapped* out);

// Opens the FOUNDING file as out->founding. Called at every start, after the log and state are recovered. A sole
// member, or one that is forced to be alone, forms its cluster here.
absl::Status OpenFounding(Bootstrapped* out);

FoundingService::Options FoundingOptionsOf(const Config& config, const Bootstrapped& member,
                                           std::shared_ptr<TlsSource> tls);

}  // namespace keel::server
