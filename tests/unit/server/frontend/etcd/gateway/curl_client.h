#pragma once

// A libcurl client for HTTP/2 and TLS, which the tests' own HttpClient lacks.

#include <curl/curl.h>

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "absl/strings/ascii.h"

namespace keel::server {

struct CurlAnswer {
  std::string error;  // Empty if a response arrived.
  long version = 0;   // The response's HTTP version, such as CURL_HTTP_VERSION_2_0.
  long status = 0;
  std::map<std::string, std::string> headers;  // Names in lower case.
  std::string body;
};

// The client keeps its last connection for the next request.
class CurlClient {
 public:
  // `options` sets further curl options before each request.
  explicit CurlClient(long version, std::function<void(CURL*)> options = nullptr)
      : curl_(curl_easy_init()), version_(version), options_(std::move(options)) {}
  ~CurlClient() { curl_easy_cleanup(curl_); }
  CurlClient(const CurlClient&) = delete;
  CurlClient& operator=(const CurlClient&) = delete;

  // Sends a POST if there is a `body`, or else a GET.
  // `on_data` gets each piece of the response, and returns false to stop.
  CurlAnswer Call(const std::string& url, const std::string* body = nullptr,
                  const std::function<bool(std::string_view)>& on_data = nullptr) {
    CurlAnswer answer;
    Sink sink{.answer = &answer, .on_data = on_data};
    curl_easy_reset(curl_);
    curl_easy_setopt(curl_, CURLOPT_URL, url.c_str());
    curl_easy_setopt(curl_, CURLOPT_PATH_AS_IS, 1L);
    curl_easy_setopt(curl_, CURLOPT_HTTP_VERSION, version_);
    // Use a new connection for HTTP/2 with prior knowledge, because curl 7.88 cannot reuse one, even with etcd.
    curl_easy_setopt(curl_, CURLOPT_FRESH_CONNECT, version_ == CURL_HTTP_VERSION_2_PRIOR_KNOWLEDGE ? 1L : 0L);
    curl_easy_setopt(curl_, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(curl_, CURLOPT_TIMEOUT, 60L);
    curl_easy_setopt(curl_, CURLOPT_PROXY, "");
    curl_easy_setopt(curl_, CURLOPT_HEADERFUNCTION, &CurlClient::OnHeader);
    curl_easy_setopt(curl_, CURLOPT_HEADERDATA, &answer);
    curl_easy_setopt(curl_, CURLOPT_WRITEFUNCTION, &CurlClient::OnData);
    curl_easy_setopt(curl_, CURLOPT_WRITEDATA, &sink);
    if (body != nullptr) {
      curl_easy_setopt(curl_, CURLOPT_POSTFIELDSIZE, static_cast<long>(body->size()));
      curl_easy_setopt(curl_, CURLOPT_POSTFIELDS, body->c_str());
    }
    if (options_ != nullptr) options_(curl_);
    const CURLcode code = curl_easy_perform(curl_);
    if (code != CURLE_OK && !sink.ended) answer.error = curl_easy_strerror(code);
    curl_easy_getinfo(curl_, CURLINFO_RESPONSE_CODE, &answer.status);
    curl_easy_getinfo(curl_, CURLINFO_HTTP_VERSION, &answer.version);
    return answer;
  }

 private:
  struct Sink {
    CurlAnswer* answer;
    const std::function<bool(std::string_view)>& on_data;
    bool ended = false;
  };

  static size_t OnHeader(char* data, size_t size, size_t count, void* user) {
    const std::string_view line(data, size * count);
    if (const size_t colon = line.find(':', 1); colon != std::string_view::npos) {
      const absl::string_view value = absl::StripAsciiWhitespace({line.data() + colon + 1, line.size() - colon - 1});
      static_cast<CurlAnswer*>(user)->headers[absl::AsciiStrToLower({line.data(), colon})] = std::string(value);
    }
    return size * count;
  }
  static size_t OnData(char* data, size_t size, size_t count, void* user) {
    auto& sink = *static_cast<Sink*>(user);
    sink.answer->body.append(data, size * count);
    sink.ended = sink.on_data != nullptr && !sink.on_data({data, size * count});
    return sink.ended ? 0 : size * count;
  }

  CURL* const curl_;
  const long version_;
  const std::function<void(CURL*)> options_;
};

}  // namespace keel::server
