#pragma once

// Who is admitted at a member's ports, and what is recorded about them.

#include "server/frontend/ops/http_access.h"
#include "server/member/config.h"
#include "server/store/auth/audit_log.h"
#include "server/transport/rpc/rpc_headers.h"

namespace keel::server {

// Returns the rules of --cors and --host-whitelist. Without the latter, a member whose plain client URLs are all on
// loopback admits only local and advertised names.
HttpAccess HttpAccessOf(const Config& config);

// Records a change of membership that was asked for at the peer port, with the caller's address and certificate.
void AuditPeerChange(const RpcHeaders& headers, const absl::Status& outcome, AuditLog* audit);

}  // namespace keel::server
