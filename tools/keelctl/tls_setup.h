#pragma once

#include <curl/curl.h>
#include <memory>
#include "absl/status/statusor.h"
#include "keel/client.h"

namespace keel::ctl {

// Disables OpenSSL's cleanup at exit, and enables more TLS curves than the P-256 that gRPC offers. Both changes are
// process-wide. Call it first in main().
void SetUpOpenSsl();

// Makes `curl` load the TLS files and verify the server as the client library does. Keep the result alive until the
// transfer has ended.
absl::StatusOr<std::shared_ptr<void>> UseTls(CURL* curl, const TlsOptions& tls);

}  // namespace keel::ctl
