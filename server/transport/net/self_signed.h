#pragma once

#include <string>
#include <vector>

#include "absl/status/status.h"

namespace keel::server {

// Puts a certificate that nobody has signed into `dir`/cert.pem and its key into `dir`/key.pem, for the given names and
// addresses. What is there already stays, unless it has expired or will do so within a month: whoever trusts it should
// not have to look again after every start.
absl::Status EnsureSelfSigned(const std::string& dir, const std::vector<std::string>& hosts, int years);

}  // namespace keel::server
