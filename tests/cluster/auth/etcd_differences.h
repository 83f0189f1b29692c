#pragma once

#include <string>

#include "absl/strings/match.h"
#include "proto/etcdserver_auth.pb.h"
#include "tests/cluster/auth/traffic.h"

namespace keel::test {

// Returns why Debian's etcd 3.4 is known to answer `step` differently, or an empty string if it should agree. `outcome`
// is the model's prediction. A differing step is sent to neither server, because their states would diverge.
inline std::string KnownEtcdDifference(const Model& model, const Step& step, const std::string& outcome) {
  const auto has = [&](const char* text) { return absl::StrContains(step.request, text); };
  const bool refused = outcome == kDenied || outcome == kNoUser || outcome == kBadToken;
  if (step.method == "AuthStatus" || step.method == "RangeStream") return "newer than 3.4";
  if (!model.enabled() && step.token != Model::kNoToken) return "3.4 checks tokens while authentication is off";
  if (step.method == "RoleGet" && has("'root'")) return "3.4 shows what was granted to the role root";
  if (step.method == "RoleGrantPermission") {
    const auto grant =
        dynamic_cast<etcdserverpb::AuthRoleGrantPermissionRequest&>(*RequestOf(step.method, step.request));
    if (model.HoldsWithSibling(grant.name(), grant.perm().key(), grant.perm().range_end()))
      return "etcd may keep the old permission beside the one that is to replace it";
  }
  if (refused && has("request_txn")) return "S1: etcd does not check nested transactions";
  if (refused && step.method == "Txn" && (has("prev_kv") || has("lease")))
    return "S2: etcd does not check prev_kv and lease in a transaction";
  if (refused && step.method == "Watch" && has(R"(range_end:'\000')"))
    return "S3: etcd checks only the first key of an open watch";
  if (refused && step.method.starts_with("Lease") && (step.method != "LeaseRevoke" || outcome == kNoUser))
    return "S4, S5: etcd leaves the lease calls open";
  return "";
}

}  // namespace keel::test
