#pragma once

// The lobby is where a member stays until it may run. It looks at the disk, asks the peers, and carries out what
// Decide() says (server/cluster/healing/README.md), over and over.

#include <functional>
#include <string>
#include "absl/status/statusor.h"
#include "server/member/bootstrap.h"
#include "server/member/member_tls.h"

namespace keel::server {

struct LobbyOptions {
  MemberTls* tls = nullptr;  // Null if peers use no TLS.
  // It hears why the member waits, and gets the page for /metrics. If it is null, a reason to wait is an error.
  // An empty reason ends the wait.
  std::function<void(const std::string& reason, const std::string& metrics)> on_wait;
  bool holds_force = false;  // The result of ClaimForce().
};

// Blocks until the member may run, however long that takes, and answers at the peer port while it waits. `observer` may
// be null, and outlives the log. The text of an error says what to do. REQUIRES: config.Validate() was OK.
//   kInvalidArgument     a first start with flags that do not fit together; nothing was created.
//   kFailedPrecondition  the directory is in use, belongs to another cluster or member, or there is none to go on with;
//                        the cluster does not know this member, or knows it with another directory.
//   kPermissionDenied    the directory cannot be looked into.
//   kUnavailable         --initial-cluster-state=existing: no member of the cluster answers.
//   kDataLoss            the data is damaged, and no peer can repair it.
//   IsRemovedError()
absl::StatusOr<Bootstrapped> Bootstrap(const Config& config, storage::RaftLogObserver* observer,
                                       const LobbyOptions& options = {});

}  // namespace keel::server
