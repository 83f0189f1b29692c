#pragma once

// Reads the fields of certificates, for display and for checks.

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace keel {

struct CertificateFacts {
  std::string name;                // The subject's common name, or the whole subject if it has none.
  std::string issuer;              // The issuer's name, in the same form.
  std::vector<std::string> hosts;  // The host names and IP addresses that the certificate is valid for.
  absl::Time not_before;
  absl::Time not_after;
  bool is_authority = false;  // The certificate may sign others.
  bool is_server = false;     // The key usage allows use as a server certificate.
  bool is_client = false;
};

// Returns the certificates in `pem`: the leaf, then its issuers. Fails with kInvalidArgument if there are none. Callers
// should prefix the message, such as "holds no certificate in PEM format", with the file name.
absl::StatusOr<std::vector<CertificateFacts>> ReadCertificates(const std::string& pem);

// Checks that the private key matches the first certificate. Callers should prefix the error message, such as "does not
// belong to the certificate", with the key file's name.
absl::Status CheckKeyBelongs(const std::string& certificate_pem, const std::string& key_pem);

}  // namespace keel
