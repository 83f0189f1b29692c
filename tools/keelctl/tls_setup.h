#pragma once

#include <curl/curl.h>
#include <memory>
#include "absl/status/statusor.h"
#include "keel/client.h"

namespace keel::ctl {

// Changes OpenSSL's behaviour for the whole process. main() calls it first.
void SetUpOpenSsl();

// Makes a transfer read the files and judge the server's chain as the client library does. The result must outlive it.
absl::StatusOr<std::shared_ptr<void>> UseTls(CURL* curl, const TlsOptions& tls);

}  // namespace keel::ctl
