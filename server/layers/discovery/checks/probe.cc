#include "server/layers/discovery/checks/probe.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "proto/health.pb.h"

namespace keel::server {
namespace {

constexpr size_t kGrpcFrameHeaderBytes = 5;
constexpr long kRedirectsMax = 10;

std::string GrpcHealthRequest(const std::string& service) {
  grpc::health::v1::HealthCheckRequest request;
  request.set_service(service);
  const std::string message = request.SerializeAsString();
  std::string frame(1, '\0');
  for (int shift = 24; shift >= 0; shift -= 8) frame.push_back(static_cast<char>(message.size() >> shift));
  return frame + message;
}

}  // namespace

Probe::Probe(Options options) : options_(std::move(options)) {
  curl_.SetTimeout(options_.timeout);
  // A reused connection would bypass `may_connect`.
  curl_.Set(CURLOPT_FRESH_CONNECT, true);
  curl_.Set(CURLOPT_FORBID_REUSE, true);
  if (options_.may_connect) {
    curl_.Set(CURLOPT_OPENSOCKETFUNCTION, OnSocket);
    curl_.Set(CURLOPT_OPENSOCKETDATA, this);
    // Over HTTP/2, a stranger's HTTP check could be any gRPC call, even to a peer port.
    curl_.Set(CURLOPT_HTTP_VERSION, CURL_HTTP_VERSION_1_1);
  }
  curl_.Set(CURLOPT_CONNECT_TO, options_.connect_to);
  curl_.ReceiveBody([this](std::string_view part) {
    const size_t room = options_.body_bytes_max - body_.size();
    body_ += part.substr(0, room);
    return part.size() <= room || !options_.ends_at_body_limit;
  });
  if (!options_.ca_file.empty()) curl_.Set(CURLOPT_CAINFO, options_.ca_file);
  curl_.Set(CURLOPT_SSL_VERIFYPEER, options_.skips_verify ? 0L : 1L);
  curl_.Set(CURLOPT_SSL_VERIFYHOST, options_.skips_verify ? 0L : 2L);
  SetRequest();
}

void Probe::PreferAuthorityFile() {
  if (!options_.ca_file.empty() || SystemAuthorities().directory == nullptr) curl_.Set(CURLOPT_CAPATH, nullptr);
}

void Probe::SetRequest() {
  if (options_.kind == Kind::kTcp) curl_.Set(CURLOPT_CONNECT_ONLY, true);
  if (options_.kind == Kind::kGrpc) {
    curl_.Set(CURLOPT_HTTP_VERSION, CURL_HTTP_VERSION_2_PRIOR_KNOWLEDGE);
    options_.url += "/grpc.health.v1.Health/Check";
    options_.method = "POST";
    options_.headers = {"content-type: application/grpc", "te: trailers"};
    options_.body = GrpcHealthRequest(options_.grpc_service);
  }
  curl_.Set(CURLOPT_URL, options_.url);
  curl_.Set(CURLOPT_USERAGENT, options_.user_agent);
  curl_.Set(CURLOPT_FOLLOWLOCATION, options_.follows_redirects ? 1L : 0L);
  curl_.Set(CURLOPT_MAXREDIRS, kRedirectsMax);
  curl_.Set(CURLOPT_HTTPHEADER, options_.headers);
  if (options_.method == "POST" || !options_.body.empty()) {
    curl_.SendBody(options_.body);
  }
  if (options_.method == "HEAD") curl_.Set(CURLOPT_NOBODY, true);
  if (options_.method != "POST")
    curl_.Set(CURLOPT_CUSTOMREQUEST, options_.method.empty() ? "GET" : options_.method.c_str());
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
  const std::string status = curl_.header("grpc-status");
  if (status == "5") return "the server does not know the service";
  if (status == "12") return "the server does not implement grpc.health.v1.Health";
  if (!status.empty() && status != "0") return "gRPC status " + status;
  Response response;
  if (body_.size() < kGrpcFrameHeaderBytes || !response.ParseFromString(body_.substr(kGrpcFrameHeaderBytes)))
    return "the answer is not gRPC";
  return response.status() == Response::SERVING ? ""
                                                : "not serving: " + Response::ServingStatus_Name(response.status());
}

Probe::Outcome Probe::Finish(CURLcode code) {
  if (code == CURLE_COULDNT_CONNECT && !refusal_.ok()) return {.failure = std::string(refusal_.message())};
  const bool has_status = options_.kind == Kind::kHttp && curl_.http_status() >= 200 && curl_.http_status() / 100 != 3;
  if (has_status && options_.ends_at_body_limit) return {.http_status = curl_.http_status(), .body = body_};
  if (code == CURLE_OPERATION_TIMEDOUT)
    return {.failure = "no answer within " + absl::FormatDuration(options_.timeout), .is_silent = true};
  const bool is_cut = code == CURLE_WRITE_ERROR && body_.size() == options_.body_bytes_max;
  long error = 0;
  curl_easy_getinfo(handle(), CURLINFO_OS_ERRNO, &error);
  // Many servers end a body by closing without TLS's close_notify, which newer versions of libcurl report.
  const bool ends_abruptly = code == CURLE_RECV_ERROR && error != ECONNRESET && has_status;
  if (code != CURLE_OK && !is_cut && !ends_abruptly &&
      (options_.kind != Kind::kGrpc || curl_.header("grpc-status").empty())) {
    // A refusal, a reset or a bad certificate is an answer of the host.
    const bool is_silent =
        code == CURLE_COULDNT_RESOLVE_HOST || error == EHOSTUNREACH || error == ENETUNREACH || error == ETIMEDOUT;
    // libcurl's detailed text includes the elapsed time, so it would differ from run to run.
    return {.failure = error != 0 ? strerror(static_cast<int>(error)) : curl_easy_strerror(code),
            .is_silent = is_silent};
  }
  Outcome outcome{.http_status = curl_.http_status(), .body = body_};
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
