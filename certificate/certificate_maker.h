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
  std::string key = {};         // The private key in PEM format. If it is empty, a new one is made on `curve`.
};

// Makes a key and a certificate that `issuer` signs, or a self-signed one if `issuer` is null. Returns kInvalidArgument
// if the issuer's certificate and key cannot be read or do not match.
absl::StatusOr<KeyPair> MakeCertificate(const CertificateRequest& request, const KeyPair* issuer);

// Returns a revocation list in PEM format, in which `issuer` revokes `certificates`.
absl::StatusOr<std::string> MakeRevocationList(const KeyPair& issuer, const std::vector<std::string>& certificates,
                                               absl::Time now, absl::Time next_update);

// Returns an authority whose key follows from `secret`, so that all who know the secret trust each other's
// certificates.
absl::StatusOr<KeyPair> DeriveAuthority(const std::string& secret);
// The validity of that authority. It needs neither a correct clock nor a renewal.
inline constexpr absl::Time kDerivedFrom = absl::UnixEpoch();
inline constexpr absl::Time kDerivedUntil = absl::FromUnixSeconds(7258118400);  // The year 2200.

// Packs `pair` into a PKCS #12 file for browsers, encrypted with `password`.
absl::StatusOr<std::string> MakePkcs12(const KeyPair& pair, const std::string& name, const std::string& password);

}  // namespace keel
