#include "server/layers/discovery/consul/agent_protocol.h"

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "base/sha256.h"
#include "server/transport/http/http_text.h"
#include "server/transport/net/request_target.h"

namespace keel::server::consul {

std::string HoldCheckId(const std::string& instance) {
  Sha256 hash;  // The instance's id may already be as long as an id can be.
  hash.Update(instance);
  return "_agent_hold:" + absl::BytesToHexString(hash.Finish().substr(0, 8));
}

std::string EncodePath(const std::string& path) {
  std::string encoded;
  for (const unsigned char c : path) {
    if (absl::ascii_isalnum(c) || std::string_view("/-._~:").find(static_cast<char>(c)) != std::string_view::npos) {
      encoded += static_cast<char>(c);
    } else {
      absl::StrAppend(&encoded, "%", absl::Hex(c, absl::kZeroPad2));
    }
  }
  return encoded;
}

std::optional<HttpResponse> AnswerUncleanPath(const HttpRequest& request) {
  const bool lacks_key = request.path == "/v1/kv" && request.method != "GET";
  if (HeaderOf(request, kUncleanPathHeader).empty() && !lacks_key) return std::nullopt;
  // Consul also redirects a write. Some clients then delete the wider prefix, and others turn the write into a read.
  if (request.method != "GET")
    return Text(400, "the path has a part that is empty, '.' or '..', so nothing was changed; check its variables");
  return HttpResponse{.status = 301,
                      .headers = {{"Location", absl::StrCat(EncodePath(request.path), request.query.empty() ? "" : "?",
                                                            request.query)}}};
}

}  // namespace keel::server::consul
