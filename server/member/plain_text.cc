#include "server/member/plain_text.h"

#include <algorithm>
#include <iterator>
#include <string>

#include "absl/strings/str_join.h"
#include "base/log.h"
#include "server/cluster/membership/reachability.h"

namespace keel::server {

std::vector<Url> PlainTextForOthers(const std::vector<Url>& urls) {
  std::vector<Url> open;
  std::copy_if(urls.begin(), urls.end(), std::back_inserter(open),
               [](const Url& url) { return !url.is_tls() && !IsLoopback(url); });
  return open;
}

void WarnOfPlainText(const std::vector<Url>& client_urls, const std::vector<Url>& peer_urls) {
  std::vector<Url> open = PlainTextForOthers(client_urls);
  for (const Url& url : PlainTextForOthers(peer_urls)) open.push_back(url);
  if (open.empty()) return;
  const std::string urls =
      absl::StrJoin(open, ",", [](std::string* out, const Url& url) { out->append(url.ToString()); });
  KEEL_LOG_WARN(
      "whoever reaches this member over the network may read and change everything: these URLs have no TLS; "
      "write https:// and give certificates (keelctl cert makes them)",
      {{"urls", urls}});
}

}  // namespace keel::server
