#pragma once

// The requests about versions, free of any transport. `member` and the requests outlive the calls.

#include "proto/etcdserver_maintenance.pb.h"
#include "proto/keel_cluster.pb.h"
#include "server/store/store_parts.h"

namespace keel::server {

// Takes versions of Keel. The protocol's previous version passes VALIDATE, as with etcd, but cannot be enabled: no
// release of Keel speaks it.
void HandleDowngrade(const Member& member, const Call& call, const etcdserverpb::DowngradeRequest& request,
                     etcdserverpb::DowngradeResponse* response, Done done);

void HandleUpgradeStatus(const Member& member, api::UpgradeStatusResponse* response, Done done);

}  // namespace keel::server
