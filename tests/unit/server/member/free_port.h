#pragma once

#include <cstdint>

#include "absl/status/statusor.h"
#include "base/check.h"
#include "tools/local_cluster/free_port.h"

namespace keel::server {

// A port of 127.0.0.1, as tools::FreePort() finds them.
inline uint16_t FreePort() {
  const absl::StatusOr<int> port = tools::FreePort();
  KEEL_CHECK(port.ok()) << port.status();
  return static_cast<uint16_t>(*port);
}

}  // namespace keel::server
