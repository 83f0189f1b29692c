#pragma once

#include <string>

#include "server/transport/net/certificate_names.h"

namespace keel::server {

// Both functions check that a certificate for `names` matches the caller's IP `address`, which makes a stolen key less
// useful. A certificate that names no host matches any address.
//
// IsForAddress() compares only IP addresses. IsForHostAt() also resolves host names, and may block.
bool IsForAddress(const CertificateNames& names, const std::string& address);
bool IsForHostAt(const CertificateNames& names, const std::string& address);

}  // namespace keel::server
