#pragma once

#include "proto/consul.pb.h"
#include "server/frontend/rest/call.h"

namespace keel::server::consul {

// A call of Consul's or Eureka's API, with the steps that change their data.
class CatalogCall : public rest::Call {
 public:
  using Call::Call;

  void Change(const consulpb::Request& change, std::function<void(const std::string& reply)> then);
  void Change(const consulpb::Request& change, HttpResponse success);
  // Sends the change after `prepare` has completed or refused it in a linearizable read.
  void ReadThenChange(const consulpb::Request& draft, const HttpResponse& success,
                      const std::function<absl::Status(rest::Reading&, consulpb::Request*)>& prepare);
  // Feeds the TTL check that `describe` names in the report, and answers with 200. It writes only if the check changes.
  void Heartbeat(std::function<absl::Status(rest::Reading&, consulpb::Report*)> describe);
};

}  // namespace keel::server::consul
