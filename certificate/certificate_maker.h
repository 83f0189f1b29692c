#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace keel {

// A certificate and its private key, both in PEM format.
struct KeyPair {
  std::string certificate;
  std::string key;
};

struct CertificateRequest {
  std::string common_name;  // X.509 allows at most 64 characters.
  std::string organization;
  std::vector<std::string> hosts;  // The host names and IP addresses that the certificate is valid for.
  bool is_authority = false;       // Makes a CA certificate, which is valid only for signing.
  absl::Time not_before;
  absl::Time not_after;
  std::string curve = "P-256";
  bool is_client_only = false;  // The certificate cannot identify a server.
};

// Makes a key and a certificate that `issuer` signs, or a self-signed one if `issuer` is null. Returns kInvalidArgument
// if the issuer's certificate and key cannot be read or do not match.
absl::StatusOr<KeyPair> MakeCertificate(const CertificateRequest& request, const KeyPair* issuer);

// Returns a revocation list in PEM format, in which `issuer` revokes `certificates`.
absl::StatusOr<std::string> MakeRevocationList(const KeyPair& issuer, const std::vector<std::string>& certificates,
                                               absl::Time now, absl::Time next_update);

}  // namespace keel
