#pragma once

#include <string>
#include "proto/consul.pb.h"

namespace keel::server::consul {

// Returns the id of the check that stands for the maintenance mode of an instance or, with an empty `id`, of a node.
inline std::string MaintenanceCheckId(const std::string& id) {
  return id.empty() ? "_node_maintenance" : "_service_maintenance:" + id;
}
inline bool IsMaintenance(const consulpb::Check& check) { return check.id() == MaintenanceCheckId(check.service_id()); }

// Returns the request that begins or ends the maintenance mode of an instance or, with an empty `id`, of the node.
inline consulpb::Request MaintenanceRequest(const std::string& node, const std::string& id, bool enables,
                                            const std::string& reason) {
  const std::string check_id = MaintenanceCheckId(id);
  consulpb::Request request;
  if (!enables) {
    request.mutable_remove()->set_node(node);
    request.mutable_remove()->set_check(check_id);
    return request;
  }
  request.mutable_add()->set_node(node);
  consulpb::Check& check = *request.mutable_add()->add_checks();
  check.set_id(check_id);
  check.set_name(id.empty() ? "Node Maintenance Mode" : "Service Maintenance Mode");
  check.set_notes(reason.empty() ? "Maintenance mode is enabled" : reason);
  check.set_service_id(id);
  check.set_kind(consulpb::Check::MAINTENANCE);
  check.set_health(consulpb::CRITICAL);
  return request;
}

}  // namespace keel::server::consul
