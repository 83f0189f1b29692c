#pragma once

// One page of a member's HTTP side, such as /metrics.

#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "keel/options.h"
#include "server/frontend/ops/checkup/expiry.h"

namespace keel::ctl {

struct HttpPage {
  std::string body;
  absl::Time asked;  // By the clock here, just before and just after.
  absl::Time answered;
  std::optional<absl::Time> server_time = std::nullopt;  // Of the Date header, whole seconds.
  std::vector<Certificate> certificates = {};            // The server's own first.
};

struct HttpGetOptions {
  std::string bearer_token = {};
  size_t bytes_max = 64u << 20;
  bool takes_any_status = false;  // The page of a failed probe is no error.
};

// `endpoint` as a Client takes it; unix sockets too. kUnavailable names the endpoint and the cause; also for a status
// other than 200.
absl::StatusOr<HttpPage> HttpGet(const std::string& endpoint, const std::string& path,
                                 const std::optional<TlsOptions>& tls, absl::Duration timeout,
                                 const HttpGetOptions& options = {});

// A member that waits before its start hangs up on gRPC, which a client cannot tell from a fault of TLS. If `error` says
// so of `endpoint`, this asks the member, and returns `error` with the member's reason in the place of that guess.
std::string WithReasonToWait(const std::string& error, const std::string& endpoint,
                             const std::optional<TlsOptions>& tls);

}  // namespace keel::ctl
