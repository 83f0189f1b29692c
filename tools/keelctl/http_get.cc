#include "tools/keelctl/http_get.h"

#include <memory>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/strip.h"
#include "absl/time/clock.h"
#include "base/status_macros.h"
#include "base/url.h"
#include "client/src/connect_error.h"
#include "server/frontend/ops/checkup/layout_checkup.h"
#include "server/transport/http/curl_transfer.h"
#include "tools/keelctl/tls_setup.h"

namespace keel::ctl {
namespace {

std::vector<Certificate> CertificatesOf(CURL* curl) {
  std::vector<Certificate> certificates;
  curl_certinfo* info = nullptr;
  if (curl_easy_getinfo(curl, CURLINFO_CERTINFO, &info) != CURLE_OK || info == nullptr) return certificates;
  for (int i = 0; i < info->num_of_certs; ++i) {
    Certificate certificate;
    for (const curl_slist* field = info->certinfo[i]; field != nullptr; field = field->next) {
      absl::string_view text = field->data;
      if (absl::ConsumePrefix(&text, "Subject:")) certificate.subject = std::string(text);
      if (absl::ConsumePrefix(&text, "Expire date:")) {
        certificate.expires = absl::FromTimeT(curl_getdate(std::string(text).c_str(), nullptr));
      }
    }
    certificates.push_back(std::move(certificate));
  }
  return certificates;
}

}  // namespace

absl::StatusOr<HttpPage> HttpGet(const std::string& endpoint, const std::string& path,
                                 const std::optional<TlsOptions>& tls, absl::Duration timeout,
                                 const HttpGetOptions& options) {
  KEEL_ASSIGN_OR_RETURN(const Url url, ParseEndpoint(endpoint));
  CurlTransfer curl;
  const std::string scheme = url.is_tls() ? "https://" : "http://";
  const std::string address = scheme + (url.is_unix() ? "localhost" : url.Target()) + path;
  HttpPage page;
  curl.Set(CURLOPT_URL, address);
  if (url.is_unix()) curl.Set(CURLOPT_UNIX_SOCKET_PATH, url.path);
  curl.Set(CURLOPT_HTTP_VERSION, CURL_HTTP_VERSION_1_1);  // A member that waits before its start serves no HTTP/2.
  curl.Set(CURLOPT_FAILONERROR, !options.takes_any_status);
  curl.SetTimeout(timeout);
  curl.ReceiveBody(&page.body, options.bytes_max);
  if (!options.bearer_token.empty()) {
    curl.Set(CURLOPT_HTTPAUTH, CURLAUTH_BEARER);
    curl.Set(CURLOPT_XOAUTH2_BEARER, options.bearer_token);
  }
  curl.Set(CURLOPT_CERTINFO, true);
  KEEL_ASSIGN_OR_RETURN(const std::shared_ptr<void> trust, UseTls(curl.handle(), tls.value_or(TlsOptions{})));

  page.asked = absl::Now();
  const CURLcode code = curl.Perform();
  page.answered = absl::Now();
  if (code != CURLE_OK) {
    std::string reason = curl.Describe(code);
    if (curl.http_status() == 400 && !url.is_tls()) reason += " (does the endpoint want https?)";
    if (reason.find("wrong version number") != std::string::npos) reason = "TLS: the endpoint does not speak TLS";
    return absl::UnavailableError(absl::StrCat(endpoint, path, ": ", reason));
  }
  const time_t date = curl_getdate(curl.header("date").c_str(), nullptr);
  if (date >= 0) page.server_time = absl::FromTimeT(date);
  if (url.is_tls()) page.certificates = CertificatesOf(curl.handle());
  return page;
}

std::string WithReasonToWait(const std::string& error, const std::string& endpoint,
                             const std::optional<TlsOptions>& tls) {
  const std::string guess = absl::StrCat(endpoint, ": ", client::ConnectCause(endpoint, "Socket closed"));
  if (error.find(guess) == std::string::npos) return error;
  const absl::StatusOr<HttpPage> page = HttpGet(endpoint, "/metrics", tls, absl::Seconds(2));
  const std::string reason = page.ok() ? WhyWaiting({.metrics = MetricsPage::Parse(page->body)}) : "";
  if (reason.empty()) return error;
  return absl::StrReplaceAll(error, {{guess, absl::StrCat(endpoint, ": it is up, but serves nobody: ", reason)}});
}

}  // namespace keel::ctl
