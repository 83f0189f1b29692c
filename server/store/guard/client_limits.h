#pragma once

#include <cstdint>

namespace keel::server {

// Limits on the resources that all clients of one member hold together. Zero means no limit.
struct ClientLimits {
  uint32_t connections = 50'000;
  uint32_t streams = 80'000;
  uint32_t watchers = 1'000'000;
  uint32_t waiters = 100'000;
  uint32_t leases = 2'000'000;
};

}  // namespace keel::server
