#pragma once

// OpenSSL and Go let two variables name the system's certificate authorities. gRPC and libcurl ignore them.

#include <cstdlib>

namespace keel {

// A path is null if its variable is unset or empty.
struct SystemAuthorities {
  static const char* PathIn(const char* variable) {
    const char* const path = std::getenv(variable);
    return path != nullptr && *path != '\0' ? path : nullptr;
  }

  const char* file = PathIn("SSL_CERT_FILE");
  const char* directory = PathIn("SSL_CERT_DIR");
};

}  // namespace keel
