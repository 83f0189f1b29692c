#pragma once

#include <string_view>

namespace keel::server {

// Whether a unary method waits for other clients, so that its duration says nothing about the member.
inline bool WaitsByDesign(std::string_view service, std::string_view method) {
  return (service == "v3lockpb.Lock" && method == "Lock") ||
         (service == "v3electionpb.Election" && method == "Campaign");
}

}  // namespace keel::server
