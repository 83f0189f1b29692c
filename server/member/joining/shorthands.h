#pragma once

#include <cstdint>
#include <string>
#include "absl/status/statusor.h"
#include "server/member/config.h"

namespace keel::server {

// Turns --address, --certs-dir and --join-secret-file into the settings that they stand for, and fills in the defaults
// of --join. Explicit settings stay. It reads files, but writes none. Call it once, before Config::Validate().
absl::Status ExpandShorthands(Config* config);

// Parses HOST or HOST:PORT. An IPv6 address needs brackets only if it has a port.
absl::StatusOr<Url> ParseHostAndPort(const std::string& text, uint16_t default_port);

}  // namespace keel::server
