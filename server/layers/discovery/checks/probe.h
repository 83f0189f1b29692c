#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>
#include "absl/status/status.h"
#include "absl/time/time.h"
#include "base/ip_address.h"
#include "server/transport/http/curl_transfer.h"

namespace keel::server {

// One run of an HTTP, TCP or gRPC health check, as a transfer of libcurl that the owner performs. A gRPC check is one
// HTTP/2 POST, and a TCP check only connects.
class Probe {
 public:
  enum class Kind { kHttp, kTcp, kGrpc };
  struct Options {
    Kind kind = Kind::kHttp;
    std::string url;  // For TCP and gRPC, it has only a scheme of HTTP, a host and a port.
    std::string grpc_service;
    absl::Duration timeout;
    std::string ca_file;  // If empty, the system's root certificates are used.
    bool skips_verify = false;
    std::string user_agent;
    size_t body_bytes_max = 0;
    // With this, the status counts however the body ends. Otherwise the rest of the body is read and dropped.
    bool ends_at_body_limit = false;
    std::string method;
    std::vector<std::string> headers;
    std::string body;
    bool follows_redirects = false;
    std::vector<std::string> connect_to;  // As CURLOPT_CONNECT_TO.
    // It is asked before each connection, with the URL's host and its address. Null allows all.
    std::function<absl::Status(const std::string&, const IpAddress&)> may_connect;
  };
  struct Outcome {
    // Why the check has failed, unless `http_status` says so. The same fault always has the same text.
    std::string failure;
    bool is_silent = false;  // No answer came, so the fault may be in the network.
    long http_status = 0;
    std::string body;
  };

  explicit Probe(Options options);
  Probe(const Probe&) = delete;
  Probe& operator=(const Probe&) = delete;

  CURL* handle() const { return curl_.handle(); }
  // libcurl keeps the parsed authorities between probes only if they come from a file alone. This leaves out the
  // system's directory, unless SSL_CERT_DIR names it and there is no `ca_file`.
  void PreferAuthorityFile();
  Outcome Finish(CURLcode code);

 private:
  static curl_socket_t OnSocket(void* self, curlsocktype, curl_sockaddr* address);
  void SetRequest();
  std::string GrpcFailure() const;

  Options options_;
  CurlTransfer curl_;
  std::string body_;
  absl::Status refusal_;  // The verdict of `may_connect` on the last address.
};

// Returns an empty string unless `url` is a URL of HTTP or HTTPS. An IPv6 address keeps its brackets.
std::string HostOfUrl(const std::string& url);

}  // namespace keel::server
