#include "server/upkeep/archive/s3/signature.h"

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "base/sha256.h"

namespace keel::server::archive::s3 {
namespace {

std::string PercentEncoded(const std::string& text, std::string_view kept = "-._~") {
  std::string encoded;
  for (const char c : text) {
    if (absl::ascii_isalnum(c) || kept.find(c) != std::string_view::npos) {
      encoded.push_back(c);
    } else {
      absl::StrAppendFormat(&encoded, "%%%02X", static_cast<unsigned char>(c));
    }
  }
  return encoded;
}

std::string HexSha256(std::string_view bytes) {
  Sha256 digest;
  digest.Update(bytes);
  return absl::BytesToHexString(digest.Finish());
}

}  // namespace

std::string EncodePath(const std::string& path) { return PercentEncoded(path, "-._~/"); }

std::string EncodeQuery(const Fields& query) {
  std::string text;
  for (const auto& [name, value] : query) {
    absl::StrAppend(&text, text.empty() ? "" : "&", PercentEncoded(name), "=", PercentEncoded(value));
  }
  return text;
}

void Sign(const Credentials& credentials, const std::string& region, absl::Time now, Request* request) {
  const std::string time = absl::FormatTime("%Y%m%dT%H%M%SZ", now, absl::UTCTimeZone());
  const std::string day = time.substr(0, 8);
  const std::string body_hash = HexSha256(request->body);
  Fields& headers = request->headers;
  headers["host"] = request->origin.substr(request->origin.find("://") + 3);
  headers["x-amz-content-sha256"] = body_hash;
  headers["x-amz-date"] = time;
  if (!credentials.session_token.empty()) headers["x-amz-security-token"] = credentials.session_token;

  std::string canonical =
      absl::StrCat(request->method, "\n", EncodePath(request->path), "\n", EncodeQuery(request->query), "\n");
  std::string names;
  for (const auto& [name, value] : headers) {
    absl::StrAppend(&canonical, name, ":", value, "\n");
    absl::StrAppend(&names, names.empty() ? "" : ";", name);
  }
  absl::StrAppend(&canonical, "\n", names, "\n", body_hash);

  const std::string scope = absl::StrCat(day, "/", region, "/s3/aws4_request");
  std::string key = absl::StrCat("AWS4", credentials.secret_key);
  for (const char* part : {day.c_str(), region.c_str(), "s3", "aws4_request"}) key = HmacSha256(key, part);
  const std::string signature =
      HmacSha256(key, absl::StrCat("AWS4-HMAC-SHA256\n", time, "\n", scope, "\n", HexSha256(canonical)));
  headers["authorization"] = absl::StrCat("AWS4-HMAC-SHA256 Credential=", credentials.access_key, "/", scope,
                                          ", SignedHeaders=", names, ", Signature=", absl::BytesToHexString(signature));
}

}  // namespace keel::server::archive::s3
