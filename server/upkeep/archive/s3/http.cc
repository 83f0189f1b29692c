#include "server/upkeep/archive/s3/http.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "server/transport/http/curl_transfer.h"
#include "server/upkeep/archive/s3/signature.h"

namespace keel::server::archive::s3 {
namespace {

constexpr size_t kResponseBytesMax = 32u << 20;
constexpr long kConnectSeconds = 10;
constexpr long kSlowestBytesPerSecond = 1024;

int OnProgress(void* http, curl_off_t, curl_off_t, curl_off_t, curl_off_t) {
  return static_cast<const Http*>(http)->is_cancelled() ? 1 : 0;
}

absl::Status TransferError(CURLcode code, const std::string& text) {
  switch (code) {
    case CURLE_ABORTED_BY_CALLBACK:
      return absl::CancelledError("the request was cancelled");
    case CURLE_PEER_FAILED_VERIFICATION:
    case CURLE_SSL_CACERT_BADFILE:
      return absl::FailedPreconditionError(text + "; name the server's certificate authority with AWS_CA_BUNDLE");
    case CURLE_URL_MALFORMAT:
      return absl::FailedPreconditionError(text + "; check AWS_ENDPOINT_URL");
    case CURLE_WRITE_ERROR:
      return absl::FailedPreconditionError(text + "; the answer is larger than any that was asked for");
    default:
      return absl::UnavailableError(text);
  }
}

}  // namespace

std::string PercentDecoded(const std::string& text) {
  int size = 0;
  const std::unique_ptr<char, void (*)(void*)> decoded(
      curl_easy_unescape(nullptr, text.c_str(), static_cast<int>(text.size()), &size), curl_free);
  return decoded == nullptr ? text : std::string(decoded.get(), static_cast<size_t>(size));
}

Http::Handle Http::TakeHandle() {
  absl::MutexLock lock(&mu_);
  if (idle_.empty()) return std::make_shared<CurlTransfer>();
  Handle handle = std::move(idle_.back());
  idle_.pop_back();
  return handle;
}

absl::StatusOr<Response> Http::Send(const Request& request, const std::string& ca_file) {
  if (is_cancelled()) return TransferError(CURLE_ABORTED_BY_CALLBACK, "");
  Handle handle = TakeHandle();
  CurlTransfer& curl = *handle;
  std::vector<std::string> headers;
  headers.reserve(request.headers.size());
  for (const auto& [name, value] : request.headers) headers.push_back(absl::StrCat(name, ": ", value));
  const std::string url = absl::StrCat(request.origin, EncodePath(request.path), request.query.empty() ? "" : "?",
                                       EncodeQuery(request.query));
  curl.Set(CURLOPT_URL, url);
  curl.Set(CURLOPT_PROXY, nullptr);  // The environment may name a proxy.
  curl.Set(CURLOPT_CUSTOMREQUEST, request.method);
  curl.Set(CURLOPT_HTTPHEADER, headers);
  curl.Set(CURLOPT_USERAGENT, "keel");
  curl.Set(CURLOPT_HTTP_VERSION, CURL_HTTP_VERSION_1_1);
  if (request.method == "PUT" || request.method == "POST") {
    curl.SendBody(request.body);
  }
  if (!ca_file.empty()) {
    curl.Set(CURLOPT_CAINFO, ca_file);
    curl.Set(CURLOPT_CAPATH, nullptr);
  }
  curl.Set(CURLOPT_CONNECTTIMEOUT, kConnectSeconds);
  curl.Set(CURLOPT_LOW_SPEED_LIMIT, kSlowestBytesPerSecond);
  curl.Set(CURLOPT_LOW_SPEED_TIME, absl::ToInt64Seconds(request.patience));
  curl.Set(CURLOPT_NOPROGRESS, false);
  curl.Set(CURLOPT_XFERINFOFUNCTION, OnProgress);
  curl.Set(CURLOPT_XFERINFODATA, this);
  Response response;
  curl.ReceiveBody(&response.body, kResponseBytesMax);

  const CURLcode code = curl.Perform();
  if (code != CURLE_OK) return TransferError(code, absl::StrCat(request.origin, ": ", curl.Describe(code)));
  response.status = curl.http_status();
  response.headers = curl.headers();
  curl.Reset();
  absl::MutexLock lock(&mu_);
  idle_.push_back(std::move(handle));
  return response;
}

}  // namespace keel::server::archive::s3
