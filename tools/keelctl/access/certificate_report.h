#pragma once

// Formats the output of `cert show` for a certificate file.

#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "certificate/certificate_facts.h"

namespace keel::ctl {

struct CertificateFile {
  std::string file;
  std::vector<CertificateFacts> certificates;  // Never empty. The key is checked against the first certificate.
  std::string key_file;                        // The key file beside the certificate, or empty if there is none.
  absl::Status key;          // OK if the key matches the first certificate. kPermissionDenied if it cannot be read.
  bool key_is_open = false;  // Everybody on the machine can read the key.
};

// Reads the file, and the key beside it: n1.key for n1.crt, key.pem for cert.pem, n1-key.pem for n1.pem. The error
// names the file.
absl::StatusOr<CertificateFile> ReadCertificateFile(const std::string& file);

// The functions below are pure.

// Returns the file's problems, each with advice.
std::vector<std::string> WarningsOf(const CertificateFile& file, absl::Time now);
// Returns the report as readable lines.
std::string ReportText(const CertificateFile& file, absl::Time now);
// Appends an object for each certificate to the JSON array `rows`.
void AddReportJson(const CertificateFile& file, absl::Time now, nlohmann::ordered_json* rows);

}  // namespace keel::ctl
