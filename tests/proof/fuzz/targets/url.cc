// Input: a text that is read as a URL, a list of URLs, an endpoint, --initial-cluster, and the target of an HTTP
// request.

#include "base/url.h"

#include <algorithm>

#include "absl/strings/match.h"
#include "absl/strings/str_format.h"
#include "base/check.h"
#include "server/member/config.h"
#include "server/transport/http/query.h"
#include "server/transport/net/request_target.h"
#include "tests/proof/fuzz/target.h"

namespace keel::fuzz {
namespace url_target {

// Checks that a URL survives a round trip through ToString(), the form in which members store and exchange URLs.
bool CheckUrl(const absl::StatusOr<Url>& url) {
  if (!url.ok()) {
    KEEL_CHECK(absl::IsInvalidArgument(url.status())) << url.status();
    return false;
  }
  const absl::StatusOr<Url> again = ParseUrl(url->ToString());
  KEEL_CHECK(again.ok() && *again == *url) << url->ToString() << " " << again.status();
  return true;
}

bool CheckList(std::string_view text) {
  const absl::StatusOr<std::vector<Url>> urls = ParseUrlList(text);
  if (!urls.ok()) return false;
  std::string written;
  for (const Url& url : *urls) written += url.ToString() + ",";
  const absl::StatusOr<std::vector<Url>> again = ParseUrlList(written);
  KEEL_CHECK(again.ok() && *again == *urls) << written;
  return true;
}

bool CheckCluster(std::string_view text) {
  const auto members = server::ParseInitialCluster(text);
  if (!members.ok()) return false;
  const std::string written = server::FormatInitialCluster(*members);
  const auto again = server::ParseInitialCluster(written);
  KEEL_CHECK(again.ok() && server::FormatInitialCluster(*again) == written) << written;
  return true;
}

std::string Escaped(std::string_view text) {
  std::string escaped;
  for (const char c : text) absl::StrAppendFormat(&escaped, "%%%02x", static_cast<unsigned char>(c));
  return escaped;
}

// Checks that the query survives a round trip, and that the path is canonical, because access rules match on the path.
bool CheckRequestTarget(std::string_view text) {
  const server::RequestTarget target = server::ParseRequestTarget(text);
  const server::Query query = server::ParseQuery(target.query);
  std::string written;
  for (const auto& [key, value] : query.pairs) written += Escaped(key) + "=" + Escaped(value) + "&";
  KEEL_CHECK(server::ParseQuery(written).pairs == query.pairs);
  if (!target.path.starts_with('/')) return false;
  for (const char* part : {"/./", "/../"}) KEEL_CHECK(!absl::StrContains(target.path + "/", part)) << target.path;
  KEEL_CHECK(!absl::StrContains(target.path, "//")) << target.path;
  KEEL_CHECK_EQ(server::ParseRequestTarget(Escaped(target.path)).path, target.path);
  return true;
}

bool Run(std::string_view input) {
  const bool accepted[] = {CheckUrl(ParseUrl(input)), CheckUrl(ParseEndpoint(input)), CheckList(input),
                           CheckCluster(input), CheckRequestTarget(input)};
  return std::find(std::begin(accepted), std::end(accepted), true) != std::end(accepted);
}

std::vector<std::string> Seeds() {
  const Url v4 = {.host = "10.0.0.1", .port = 2379};
  const Url v6 = {.scheme = Url::Scheme::kHttps, .host = "fe80::1%eth0", .port = 65535};
  const Url local = {.scheme = Url::Scheme::kUnixs, .path = "/run/keel.sock"};
  return {v4.ToString(),
          v6.ToString(),
          local.ToString(),
          v4.Target(),
          v6.Target(),
          v6.ToString() + "/, HTTP://member:0,," + local.ToString(),
          server::FormatInitialCluster({{.name = "n1", .peer_urls = {v4, v6}}, {.name = "n2", .peer_urls = {local}}}),
          "//v3/./lease/../kv%2Fput/",
          "http://member:2379/health?exclude=NOSPACE&serializable&a=b+%41"};
}

}  // namespace url_target

Target UrlTarget() { return {"url", &url_target::Seeds, &url_target::Run}; }

}  // namespace keel::fuzz
