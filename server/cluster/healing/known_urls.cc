#include "server/cluster/healing/known_urls.h"

#include <utility>
#include "absl/algorithm/container.h"
#include "server/cluster/healing/standing.h"

namespace keel::server {
namespace {

constexpr int kFormerUrlsMax = 32;

std::set<std::string> ListedUrls(const joining::Standing& member) {
  std::set<std::string> urls;
  for (const auto& listed : member.members()) urls.insert(listed.peer_urls().begin(), listed.peer_urls().end());
  return urls;
}

// Each of two recoveries from one founding was meant to replace the other side.
bool IsOfReplacedFounding(const joining::Standing& own, const joining::Standing& process) {
  return HasReplaced(own, process) || ShareFormerFounding(own, process);
}

}  // namespace

void NoteKnownUrls(const joining::Standing& member, joining::Record* record) {
  const std::set<std::string> listed = ListedUrls(member);
  auto& known = *record->mutable_known_urls();
  const auto add = [&known](const std::string& url) {
    if (!absl::c_linear_search(known, url)) *known.Add() = url;
  };
  absl::c_for_each(member.known_urls(), add);
  absl::c_for_each(listed, add);
  while (std::cmp_greater(known.size(), listed.size() + kFormerUrlsMax))
    known.erase(absl::c_find_if(known, [&listed](const std::string& url) { return !listed.contains(url); }));
}

std::set<std::string> FormerUrls(const joining::Standing& own) {
  std::set<std::string> urls(own.known_urls().begin(), own.known_urls().end());
  for (const std::string& url : ListedUrls(own)) urls.erase(url);
  return urls;
}

bool IsStraggler(const joining::Standing& own, const joining::Standing& process) {
  if (process.cluster_id() != own.cluster_id()) return false;
  return process.founding_id() == own.founding_id() ? !process.has_leader() && !own.has_leader()
                                                    : IsOfReplacedFounding(own, process);
}

bool IsSecondLeader(const joining::Standing& own, const joining::Standing& process) {
  // A wrong `member update` makes the leader's own URL a former one.
  if (absl::c_equal(process.peer_urls(), own.peer_urls())) return false;
  const bool is_ours = process.founding_id() == own.founding_id() || IsOfReplacedFounding(own, process);
  return process.cluster_id() == own.cluster_id() && is_ours && process.leads() &&
         absl::c_none_of(own.members(), [&process](const auto& listed) { return IsAt(listed, process); });
}

}  // namespace keel::server
