#include "server/member/cluster_survey.h"

#include <algorithm>

#include "server/cluster/peer/member_forward.h"

namespace keel::server {

absl::Duration AskTimeout(const Config& config) {
  return std::max(absl::Seconds(1), absl::Milliseconds(config.election_ms));
}

std::vector<peer::ListResponse> AskMembers(const Config& config, std::vector<std::string>* errors) {
  std::vector<Url> urls;
  for (const InitialMember& member : config.initial_cluster) {
    if (member.name != config.name) urls.insert(urls.end(), member.peer_urls.begin(), member.peer_urls.end());
  }
  const std::shared_ptr<TlsSource> tls = CallerTls(config);
  std::vector<peer::ListResponse> lists;
  for (auto& answer : AskAll(urls, [&](const Url& url) { return FetchMembers(url, tls, AskTimeout(config)); })) {
    if (!answer.ok() && errors != nullptr) errors->emplace_back(answer.status().message());
    if (answer.ok() && answer->membership_index() > 0) lists.push_back(*std::move(answer));
  }
  std::stable_sort(lists.begin(), lists.end(),
                   [](const auto& a, const auto& b) { return a.membership_index() > b.membership_index(); });
  return lists;
}

std::shared_ptr<TlsSource> CallerTls(const Config& config) {
  return OpenCallerTls(config.peer_tls, config.tls_limits, "peer").value_or(nullptr);
}

}  // namespace keel::server
