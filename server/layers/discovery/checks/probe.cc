#include "server/layers/discovery/checks/probe.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "proto/health.pb.h"

namespace keel::server {
namespace {

constexpr size_t kGrpcFrameHeaderBytes = 5;
constexpr size_t kProbeHeaderBytesMax = 256u << 10;
constexpr long kRedirectsMax = 10;

std::string GrpcHealthRequest(const std::string& service) {
  grpc::health::v1::HealthCheckRequest request;
  request.set_service(service);
  const std::string message = request.SerializeAsString();
  std::string frame(1, '\0');
  for (int shift = 24; shift >= 0; shift -= 8) frame.push_back(static_cast<char>(message.size() >> shift));
  return frame + message;
}

curl_slist* ToCurlList(const std::vector<std::string>& lines) {
  curl_slist* list = nullptr;
  for (const std::string& line : lines) list = curl_slist_append(list, line.c_str());
  return list;
}

}  // namespace

Probe::Probe(Options options) : options_(std::move(options)) {
  static const CURLcode initialised = curl_global_init(CURL_GLOBAL_DEFAULT);
  if (initialised == CURLE_OK) handle_.reset(curl_easy_init());
  CURL* const curl = handle();  // If this is null, every call of libcurl fails.
  curl_easy_setopt(curl, CURLOPT_PROTOCOLS_STR, "http,https");
  curl_easy_setopt(curl, CURLOPT_PROXY, "");
  curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
  curl_easy_setopt(curl, CURLOPT_QUICK_EXIT, 1L);  // A timeout does not wait for a name lookup that hangs.
  curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, std::max<long>(1, absl::ToInt64Milliseconds(options_.timeout)));
  // A reused connection would bypass `may_connect`.
  curl_easy_setopt(curl, CURLOPT_FRESH_CONNECT, 1L);
  curl_easy_setopt(curl, CURLOPT_FORBID_REUSE, 1L);
  if (options_.may_connect) {
    curl_easy_setopt(curl, CURLOPT_OPENSOCKETFUNCTION, OnSocket);
    curl_easy_setopt(curl, CURLOPT_OPENSOCKETDATA, this);
    // Over HTTP/2, a stranger's HTTP check could be any gRPC call, even to a peer port.
    curl_easy_setopt(curl, CURLOPT_HTTP_VERSION, static_cast<long>(CURL_HTTP_VERSION_1_1));
  }
  connect_to_.reset(ToCurlList(options_.connect_to));
  curl_easy_setopt(curl, CURLOPT_CONNECT_TO, connect_to_.get());
  curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, OnBody);
  curl_easy_setopt(curl, CURLOPT_WRITEDATA, this);
  curl_easy_setopt(curl, CURLOPT_HEADERFUNCTION, OnHeader);
  curl_easy_setopt(curl, CURLOPT_HEADERDATA, this);
  if (!options_.ca_file.empty()) curl_easy_setopt(curl, CURLOPT_CAINFO, options_.ca_file.c_str());
  curl_easy_setopt(curl, CURLOPT_SSL_VERIFYPEER, options_.skips_verify ? 0L : 1L);
  curl_easy_setopt(curl, CURLOPT_SSL_VERIFYHOST, options_.skips_verify ? 0L : 2L);
  SetRequest();
}

void Probe::SetRequest() {
  CURL* const curl = handle();
  if (options_.kind == Kind::kTcp) curl_easy_setopt(curl, CURLOPT_CONNECT_ONLY, 1L);
  if (options_.kind == Kind::kGrpc) {
    curl_easy_setopt(curl, CURLOPT_HTTP_VERSION, static_cast<long>(CURL_HTTP_VERSION_2_PRIOR_KNOWLEDGE));
    options_.url += "/grpc.health.v1.Health/Check";
    options_.method = "POST";
    options_.headers = {"content-type: application/grpc", "te: trailers"};
    options_.body = GrpcHealthRequest(options_.grpc_service);
  }
  curl_easy_setopt(curl, CURLOPT_URL, options_.url.c_str());
  curl_easy_setopt(curl, CURLOPT_USERAGENT, options_.user_agent.c_str());
  curl_easy_setopt(curl, CURLOPT_FOLLOWLOCATION, options_.follows_redirects ? 1L : 0L);
  curl_easy_setopt(curl, CURLOPT_MAXREDIRS, kRedirectsMax);
  headers_.reset(ToCurlList(options_.headers));
  curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers_.get());
  if (options_.method == "POST" || !options_.body.empty()) {
    curl_easy_setopt(curl, CURLOPT_POSTFIELDSIZE, static_cast<long>(options_.body.size()));
    curl_easy_setopt(curl, CURLOPT_POSTFIELDS, options_.body.data());
  }
  if (options_.method == "HEAD") curl_easy_setopt(curl, CURLOPT_NOBODY, 1L);
  if (options_.method != "POST")
    curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, options_.method.empty() ? "GET" : options_.method.c_str());
}

size_t Probe::OnBody(char* data, size_t, size_t size, void* self) {
  Probe& probe = *static_cast<Probe*>(self);
  const size_t kept = std::min(size, probe.options_.body_bytes_max - probe.body_.size());
  probe.body_.append(data, kept);
  return probe.options_.ends_at_body_limit ? kept : size;
}

size_t Probe::OnHeader(char* data, size_t, size_t size, void* self) {
  Probe& probe = *static_cast<Probe*>(self);
  absl::string_view line(data, size);
  if (absl::ConsumePrefix(&line, "grpc-status:")) probe.grpc_status_ = std::string(absl::StripAsciiWhitespace(line));
  probe.header_bytes_ += size;
  return probe.header_bytes_ <= kProbeHeaderBytesMax ? size : 0;
}

curl_socket_t Probe::OnSocket(void* self, curlsocktype, curl_sockaddr* address) {
  Probe& probe = *static_cast<Probe*>(self);
  const char* url = nullptr;
  curl_easy_getinfo(probe.handle(), CURLINFO_EFFECTIVE_URL, &url);
  const std::optional<IpAddress> ip = IpAddress::Of(&address->addr);
  if (url == nullptr || !ip.has_value()) return CURL_SOCKET_BAD;
  probe.refusal_ = probe.options_.may_connect(HostOfUrl(url), *ip);
  return probe.refusal_.ok() ? socket(address->family, address->socktype | SOCK_CLOEXEC, address->protocol)
                             : CURL_SOCKET_BAD;
}

std::string Probe::GrpcFailure() const {
  using Response = grpc::health::v1::HealthCheckResponse;
  if (grpc_status_ == "5") return "the server does not know the service";
  if (grpc_status_ == "12") return "the server does not implement grpc.health.v1.Health";
  if (!grpc_status_.empty() && grpc_status_ != "0") return "gRPC status " + grpc_status_;
  Response response;
  if (body_.size() < kGrpcFrameHeaderBytes || !response.ParseFromString(body_.substr(kGrpcFrameHeaderBytes)))
    return "the answer is not gRPC";
  return response.status() == Response::SERVING ? ""
                                                : "not serving: " + Response::ServingStatus_Name(response.status());
}

Probe::Outcome Probe::Finish(CURLcode code) {
  if (code == CURLE_COULDNT_CONNECT && !refusal_.ok()) return {.failure = std::string(refusal_.message())};
  if (code == CURLE_OPERATION_TIMEDOUT)
    return {.failure = "no answer within " + absl::FormatDuration(options_.timeout), .is_silent = true};
  const bool is_cut = code == CURLE_WRITE_ERROR && body_.size() == options_.body_bytes_max;
  if (code != CURLE_OK && !is_cut && (options_.kind != Kind::kGrpc || grpc_status_.empty())) {
    // libcurl's detailed text includes the elapsed time, so it would differ from run to run.
    long error = 0;
    curl_easy_getinfo(handle(), CURLINFO_OS_ERRNO, &error);
    // A refusal, a reset or a bad certificate is an answer of the host.
    const bool is_silent =
        code == CURLE_COULDNT_RESOLVE_HOST || error == EHOSTUNREACH || error == ENETUNREACH || error == ETIMEDOUT;
    return {.failure = error != 0 ? strerror(static_cast<int>(error)) : curl_easy_strerror(code),
            .is_silent = is_silent};
  }
  Outcome outcome{.body = body_};
  curl_easy_getinfo(handle(), CURLINFO_RESPONSE_CODE, &outcome.http_status);
  if (options_.kind == Kind::kGrpc && outcome.http_status < 400) outcome.failure = GrpcFailure();
  return outcome;
}

std::string HostOfUrl(const std::string& url) {
  if (!absl::StartsWithIgnoreCase(url, "http://") && !absl::StartsWithIgnoreCase(url, "https://")) return "";
  const std::unique_ptr<CURLU, void (*)(CURLU*)> parsed(curl_url(), curl_url_cleanup);
  char* host = nullptr;
  if (curl_url_set(parsed.get(), CURLUPART_URL, url.c_str(), 0) != CURLUE_OK ||
      curl_url_get(parsed.get(), CURLUPART_HOST, &host, 0) != CURLUE_OK)
    return "";
  std::string text = host;
  curl_free(host);
  return text;
}

}  // namespace keel::server
