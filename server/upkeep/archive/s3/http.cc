#include "server/upkeep/archive/s3/http.h"

#include <curl/curl.h>

#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "server/upkeep/archive/s3/signature.h"

namespace keel::server::archive::s3 {
namespace {

constexpr size_t kResponseBytesMax = 32u << 20;
constexpr size_t kResponseHeadersMax = 256;
constexpr long kConnectSeconds = 10;
constexpr long kSlowestBytesPerSecond = 1024;

size_t OnBody(char* data, size_t, size_t size, void* response) {
  std::string& body = static_cast<Response*>(response)->body;
  if (body.size() + size > kResponseBytesMax) return 0;
  body.append(data, size);
  return size;
}

size_t OnHeader(char* data, size_t, size_t size, void* response) {
  Fields& headers = static_cast<Response*>(response)->headers;
  const absl::string_view line(data, size);
  if (const size_t colon = line.find(':'); colon != absl::string_view::npos) {
    headers[absl::AsciiStrToLower(line.substr(0, colon))] =
        std::string(absl::StripAsciiWhitespace(line.substr(colon + 1)));
  }
  return headers.size() > kResponseHeadersMax ? 0 : size;
}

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

Http::Handle Http::TakeHandle() {
  static const CURLcode initialised = curl_global_init(CURL_GLOBAL_DEFAULT);
  absl::MutexLock lock(&mu_);
  if (idle_.empty()) return {initialised == CURLE_OK ? curl_easy_init() : nullptr, curl_easy_cleanup};
  Handle handle = std::move(idle_.back());
  idle_.pop_back();
  return handle;
}

absl::StatusOr<Response> Http::Send(const Request& request, const std::string& ca_file) {
  if (is_cancelled()) return TransferError(CURLE_ABORTED_BY_CALLBACK, "");
  Handle handle = TakeHandle();
  CURL* const curl = handle.get();
  if (curl == nullptr) return absl::InternalError("libcurl cannot be used");
  curl_slist* headers = nullptr;
  const absl::Cleanup free_headers = [&headers] { curl_slist_free_all(headers); };
  for (const auto& [name, value] : request.headers) {
    headers = curl_slist_append(headers, absl::StrCat(name, ": ", value).c_str());
  }
  const std::string url = absl::StrCat(request.origin, EncodePath(request.path), request.query.empty() ? "" : "?",
                                       EncodeQuery(request.query));
  curl_easy_setopt(curl, CURLOPT_URL, url.c_str());
  curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, request.method.c_str());
  curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
  curl_easy_setopt(curl, CURLOPT_USERAGENT, "keel");
  curl_easy_setopt(curl, CURLOPT_HTTP_VERSION, static_cast<long>(CURL_HTTP_VERSION_1_1));
  if (request.method == "PUT" || request.method == "POST") {
    curl_easy_setopt(curl, CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(request.body.size()));
    curl_easy_setopt(curl, CURLOPT_POSTFIELDS, request.body.empty() ? "" : request.body.data());
  }
  if (!ca_file.empty()) {
    curl_easy_setopt(curl, CURLOPT_CAINFO, ca_file.c_str());
    curl_easy_setopt(curl, CURLOPT_CAPATH, static_cast<const char*>(nullptr));
  }
  curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
  curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT, kConnectSeconds);
  curl_easy_setopt(curl, CURLOPT_LOW_SPEED_LIMIT, kSlowestBytesPerSecond);
  curl_easy_setopt(curl, CURLOPT_LOW_SPEED_TIME, static_cast<long>(absl::ToInt64Seconds(request.patience)));
  curl_easy_setopt(curl, CURLOPT_NOPROGRESS, 0L);
  curl_easy_setopt(curl, CURLOPT_XFERINFOFUNCTION, OnProgress);
  curl_easy_setopt(curl, CURLOPT_XFERINFODATA, this);
  Response response;
  curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, OnBody);
  curl_easy_setopt(curl, CURLOPT_WRITEDATA, &response);
  curl_easy_setopt(curl, CURLOPT_HEADERFUNCTION, OnHeader);
  curl_easy_setopt(curl, CURLOPT_HEADERDATA, &response);
  char reason[CURL_ERROR_SIZE] = "";
  curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, reason);

  const CURLcode code = curl_easy_perform(curl);
  curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &response.status);
  curl_easy_reset(curl);  // The handle forgets the pointers above, and keeps its connection.
  if (code != CURLE_OK) {
    return TransferError(code,
                         absl::StrCat(request.origin, ": ", reason[0] != '\0' ? reason : curl_easy_strerror(code)));
  }
  absl::MutexLock lock(&mu_);
  idle_.push_back(std::move(handle));
  return response;
}

}  // namespace keel::server::archive::s3
