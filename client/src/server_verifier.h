#pragma once

#include <grpcpp/security/tls_certificate_verifier.h>
#include <memory>
#include <vector>
#include "certificate/openssl.h"

namespace keel::client {

// Returns a verifier that judges a server's chain and name by the rules that members use (certificate/trust.h). Unlike
// gRPC's own check, it also says why it refuses a certificate.
std::shared_ptr<grpc::experimental::CertificateVerifier> NewServerVerifier(std::vector<OpenSslPtr<X509>> authorities);

}  // namespace keel::client
