#include "server/member/member_versions.h"

#include <algorithm>

#include "server/cluster/peer/member_forward.h"
#include "server/cluster/peer/peer_identity.h"
#include "server/member/cluster_survey.h"

namespace keel::server {

VersionKeeper::Answers AskVersions(const std::vector<storage::MemberRecord>& members, uint64_t cluster_id,
                                   const std::shared_ptr<TlsSource>& tls, absl::Duration election_timeout) {
  const absl::Duration timeout = std::max(absl::Seconds(2), election_timeout);
  return AskAll(members, [&](const storage::MemberRecord& member) -> std::optional<MemberVersion::Answer> {
    for (const Url& url : UsableUrls(member.peer_urls)) {
      const absl::StatusOr<peer::ListResponse> list = FetchMembers(url, tls, timeout);
      if (!list.ok() || list->cluster_id() != cluster_id) continue;
      return MemberVersion::Answer{.release = list->release(), .downgrade_target = list->downgrade_target()};
    }
    return std::nullopt;
  });
}

}  // namespace keel::server
