#pragma once

#include <openssl/types.h>
#include <string>

namespace keel::server::zookeeper {

// Returns the certificate's subject as Java writes it by RFC 2253, which is the form that x509 ACLs hold.
std::string SubjectNameOf(const X509* certificate);

}  // namespace keel::server::zookeeper
