#pragma once

// A private certificate authority in a directory. Its own files are ca.crt and ca.key, and the pairs that it issues are
// NAME.crt and NAME.key.

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "certificate/certificate_facts.h"
#include "certificate/pair_files.h"

namespace keel {

// A newly issued certificate and its key.
struct Issued {
  PairFiles files;
  CertificateFacts facts;
};

// Creates a CA in `dir`. Returns kInvalidArgument if `name` is not a valid common name, and kAlreadyExists if the
// directory already has a CA.
absl::StatusOr<Issued> CreateAuthority(const std::string& dir, const std::string& name, int days);

struct IssueRequest {
  std::string name;  // The common name, which also names the files.
  // The hosts as the user typed them. A member's certificate always covers loopback too.
  std::vector<std::string> hosts;
  bool is_client_only = false;
  int days = 0;  // The validity period. It is cut short if the CA expires sooner.
  // Whether to replace the existing pair of this name. If `hosts` is empty, the old certificate's hosts are kept.
  bool renews = false;
};

// Issues a certificate signed by the CA in `dir`. The errors are:
//   kFailedPrecondition  The directory has no CA.
//   kInvalidArgument     The name or a host is invalid, or the CA's files are unusable.
//   kAlreadyExists       The files exist, and `request.renews` is false.
//   kNotFound            There is no certificate to renew.
absl::StatusOr<Issued> IssueCertificate(const std::string& dir, const IssueRequest& request);

}  // namespace keel
