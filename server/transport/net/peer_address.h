#pragma once

#include <string>

namespace keel::server {

// Returns the other side's address, such as "10.0.0.1:4711". It is "@" for a Unix socket, and empty after a disconnect.
std::string RemoteAddress(int fd);

}  // namespace keel::server
