#pragma once

// Sends single HTTP requests to S3 and STS with libcurl.

#include <atomic>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/synchronization/mutex.h"
#include "absl/time/time.h"

namespace keel {
class CurlTransfer;
}

namespace keel::server::archive::s3 {

using Fields = std::map<std::string, std::string>;

struct Request {
  std::string method = "GET";
  std::string origin;      // The scheme, host and port.
  std::string path = "/";  // Neither the path nor the query is percent-encoded.
  Fields query;
  Fields headers;  // The names are in lower case.
  std::string_view body;
  // The request fails once it has moved less than 1 KiB a second for this long.
  absl::Duration patience = absl::Seconds(20);

  bool creates_object() const { return (method == "PUT" && query.empty()) || query.contains("uploads"); }
};

struct Response {
  long status = 0;
  Fields headers;  // The names are in lower case.
  std::string body;

  std::string header(const std::string& name) const { return headers.contains(name) ? headers.at(name) : ""; }
};

std::string PercentDecoded(const std::string& text);

// Keeps connections open between requests, and follows no redirect. Thread-safe.
class Http {
 public:
  // `cancelled` may be null. Once it is true, requests end within a second.
  explicit Http(const std::atomic<bool>* cancelled) : cancelled_(cancelled) {}

  // Returns the response, whatever its status. An error is kUnavailable if another attempt may succeed. An empty
  // `ca_file` selects the system's authorities.
  absl::StatusOr<Response> Send(const Request& request, const std::string& ca_file);

  bool is_cancelled() const { return cancelled_ != nullptr && *cancelled_; }

 private:
  using Handle = std::shared_ptr<CurlTransfer>;
  Handle TakeHandle();

  const std::atomic<bool>* const cancelled_;
  absl::Mutex mu_;
  std::vector<Handle> idle_ ABSL_GUARDED_BY(mu_);  // There is at most one for each concurrent caller.
};

}  // namespace keel::server::archive::s3
