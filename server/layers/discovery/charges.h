#pragma once

#include "proto/consul.pb.h"
#include "server/frontend/rest/reading.h"

namespace keel::server::consul {

// Prepares a change of the catalog for Store::Execute(). Such a change may name only a check or an id, so it is tried
// on this member's state to find its services. Their namespaces pay for the request and for the bytes of their
// registrations, and the audit log names them.
FamilyRequest ChargeToServices(const consulpb::Request& change, const Store& store, const rest::Reading& caller);

}  // namespace keel::server::consul
