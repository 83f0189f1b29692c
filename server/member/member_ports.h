#pragma once

// Sets up access rules and audit records for a member's ports.

#include "server/frontend/ops/http_access.h"
#include "server/member/config.h"
#include "server/store/auth/audit_log.h"
#include "server/transport/rpc/rpc_headers.h"

namespace keel::server {

// Returns the URLs of all ports: for clients, metrics, peers and layers.
std::vector<Url> ListenUrlsOf(const Config& config);

// Returns the rules of --cors and --host-whitelist. If no whitelist is set and all non-TLS `urls` are on loopback,
// only local and advertised host names are accepted.
HttpAccess HttpAccessOf(const Config& config, const std::vector<Url>& urls);

// Records a change of membership that was asked for at the peer port, with the caller's address and certificate.
void AuditPeerChange(const RpcHeaders& headers, const absl::Status& outcome, AuditLog* audit);

}  // namespace keel::server
