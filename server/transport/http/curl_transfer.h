#pragma once

// All outgoing HTTP requests use libcurl through this header. Its users link libcurl themselves.

#include <curl/curl.h>

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/time/time.h"
#include "base/system_authorities.h"

namespace keel {

inline bool InitialiseCurl() {
  static const CURLcode code = curl_global_init(CURL_GLOBAL_DEFAULT);
  return code == CURLE_OK;
}

using CurlMulti = std::unique_ptr<CURLM, CURLMcode (*)(CURLM*)>;
inline CurlMulti NewCurlMulti() { return {InitialiseCurl() ? curl_multi_init() : nullptr, curl_multi_cleanup}; }

// Owns a handle of libcurl, and the lists and callbacks that it points to. By default a transfer speaks only HTTP and
// HTTPS, uses no proxy and follows no redirect. If libcurl cannot be initialised, every transfer fails.
class CurlTransfer {
 public:
  // A sink that returns false ends the transfer with CURLE_WRITE_ERROR. So do more headers than kHeaderBytesMax.
  using BodySink = std::function<bool(std::string_view)>;
  static constexpr size_t kHeaderBytesMax = 256u << 10;

  CurlTransfer() { Reset(); }
  CurlTransfer(const CurlTransfer&) = delete;
  CurlTransfer& operator=(const CurlTransfer&) = delete;

  // Restores the defaults and forgets the last answer. Open connections stay.
  void Reset() {
    if (handle_ != nullptr) curl_easy_reset(handle());
    lists_.clear();
    headers_.clear();
    header_bytes_ = 0;
    sink_ = nullptr;
    Set(CURLOPT_PROTOCOLS_STR, "http,https");
    Set(CURLOPT_PROXY, "");
    Set(CURLOPT_NOSIGNAL, true);
    Set(CURLOPT_QUICK_EXIT, true);  // A timeout does not wait for a name lookup that hangs.
    const SystemAuthorities authorities;
    if (authorities.file != nullptr) Set(CURLOPT_CAINFO, authorities.file);
    if (authorities.directory != nullptr) Set(CURLOPT_CAPATH, authorities.directory);
    Set(CURLOPT_ERRORBUFFER, reason_);
    Set(CURLOPT_WRITEFUNCTION, OnBody);
    Set(CURLOPT_WRITEDATA, this);
    Set(CURLOPT_HEADERFUNCTION, OnHeader);
    Set(CURLOPT_HEADERDATA, this);
  }

  template <typename Value>
    requires std::is_scalar_v<Value>
  void Set(CURLoption option, Value value) {
    if constexpr (std::is_integral_v<Value> || std::is_enum_v<Value>) {
      curl_easy_setopt(handle(), option, static_cast<long>(value));
    } else {
      curl_easy_setopt(handle(), option, value);
    }
  }
  void Set(CURLoption option, const std::string& text) { Set(option, text.c_str()); }
  void Set(CURLoption option, const std::vector<std::string>& lines) {
    curl_slist* list = nullptr;
    for (const std::string& line : lines) list = curl_slist_append(list, line.c_str());
    Set(option, lists_.emplace_back(list, curl_slist_free_all).get());
  }
  // The timeout is at least a millisecond, because libcurl takes 0 for no limit.
  void SetTimeout(absl::Duration timeout) {
    Set(CURLOPT_TIMEOUT_MS, std::max<int64_t>(1, absl::ToInt64Milliseconds(timeout)));
  }
  // `body` must outlive the transfer.
  void SendBody(std::string_view body) {
    curl_easy_setopt(handle(), CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(body.size()));
    Set(CURLOPT_POSTFIELDS, body.empty() ? "" : body.data());
  }
  void ReceiveBody(BodySink sink) { sink_ = std::move(sink); }
  void ReceiveBody(std::string* body, size_t bytes_max) {
    sink_ = [body, bytes_max](std::string_view part) { return body->append(part).size() <= bytes_max; };
  }

  CURL* handle() const { return handle_.get(); }
  CURLcode Perform() { return curl_easy_perform(handle()); }

  long http_status() const {
    long status = 0;
    curl_easy_getinfo(handle(), CURLINFO_RESPONSE_CODE, &status);
    return status;
  }
  // These return the last value of the answer's headers and trailers, by their names in lower case.
  const std::map<std::string, std::string>& headers() const { return headers_; }
  std::string header(const std::string& name) const { return headers_.contains(name) ? headers_.at(name) : ""; }
  std::string Describe(CURLcode failure) const { return reason_[0] != '\0' ? reason_ : curl_easy_strerror(failure); }

 private:
  static size_t OnBody(char* data, size_t, size_t size, void* self) {
    const BodySink& sink = static_cast<CurlTransfer*>(self)->sink_;
    return sink == nullptr || sink({data, size}) ? size : 0;
  }

  static size_t OnHeader(char* data, size_t, size_t size, void* self) {
    constexpr size_t kEntryOverheadBytes = 128;
    CurlTransfer& transfer = *static_cast<CurlTransfer*>(self);
    const absl::string_view line(data, size);
    if (const size_t colon = line.find(':'); colon != absl::string_view::npos) {
      transfer.headers_[absl::AsciiStrToLower(line.substr(0, colon))] =
          std::string(absl::StripAsciiWhitespace(line.substr(colon + 1)));
    }
    transfer.header_bytes_ += size + kEntryOverheadBytes;
    return transfer.header_bytes_ <= kHeaderBytesMax ? size : 0;
  }

  std::vector<std::unique_ptr<curl_slist, void (*)(curl_slist*)>> lists_;
  std::map<std::string, std::string> headers_;
  size_t header_bytes_ = 0;
  BodySink sink_;
  char reason_[CURL_ERROR_SIZE] = "";
  // The handle is destroyed first, because it points to the members above.
  const std::unique_ptr<CURL, void (*)(CURL*)> handle_{InitialiseCurl() ? curl_easy_init() : nullptr,
                                                       curl_easy_cleanup};
};

}  // namespace keel
