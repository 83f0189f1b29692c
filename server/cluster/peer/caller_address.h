#pragma once

#include <string>

#include "server/transport/net/certificate_names.h"

namespace keel::server {

// Whether a caller may show a certificate for `names` at `address` ("10.0.0.1", "::1"): one of them is that address, or
// a host that is found there. A certificate for no host at all is good everywhere. A stolen key is of less use so.
//
// The first answers by addresses alone, the second also by names, and blocks for as long as the name server takes.
bool IsForAddress(const CertificateNames& names, const std::string& address);
bool IsForHostAt(const CertificateNames& names, const std::string& address);

}  // namespace keel::server
