#pragma once

#include <string>

namespace keel::server {

// Of the other side of a connected socket, as "10.0.0.1:4711"; "@" for a Unix socket, empty when it has gone.
std::string RemoteAddress(int fd);

}  // namespace keel::server
