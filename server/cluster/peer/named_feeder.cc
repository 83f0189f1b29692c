#include "server/cluster/peer/named_feeder.h"

#include <algorithm>

#include "absl/strings/str_join.h"
#include "server/cluster/peer/peer_identity.h"

namespace keel::server {
namespace {

bool StandsFor(const NamedFeeder& feeder, raft::MemberId id, const std::string& name, const std::vector<Url>& urls) {
  return (!name.empty() && feeder.word == name) || feeder.word == HexId(id) ||
         std::ranges::find_first_of(feeder.urls, urls) != feeder.urls.end();
}

}  // namespace

int PreferenceOf(const std::vector<NamedFeeder>& feeders, raft::MemberId id, const std::string& name,
                 const std::vector<Url>& urls) {
  for (size_t i = 0; i < feeders.size(); ++i) {
    if (StandsFor(feeders[i], id, name, urls)) return static_cast<int>(i) + 1;
  }
  return 0;
}

std::string UnknownFeeders(const std::vector<NamedFeeder>& feeders, raft::MemberId self,
                           const std::vector<storage::MemberRecord>& members) {
  const auto own = std::ranges::find(members, self.value(), &storage::MemberRecord::id);
  if (own == members.end() || !own->observer) return "";
  std::vector<std::string> unknown;
  for (const NamedFeeder& feeder : feeders) {
    const bool is_known = std::ranges::any_of(members, [&](const storage::MemberRecord& member) {
      return member.id != self.value() &&
             StandsFor(feeder, raft::MemberId(member.id), member.name, UsableUrls(member.peer_urls));
    });
    if (!is_known) unknown.push_back(feeder.word);
  }
  return absl::StrJoin(unknown, ",");
}

}  // namespace keel::server
