#include "server/member/start/seed_watch.h"

#include <algorithm>
#include <utility>
#include "absl/strings/str_cat.h"
#include "base/log.h"

namespace keel::server {

void SeedWatch::Observe(const Facts& facts, absl::Time now) {
  is_astray_ = facts.leads && std::ranges::none_of(facts.seeds, [&facts](const JoinPeers::Seed& seed) {
                 return seed.cluster_id == facts.cluster_id &&
                        std::ranges::count(facts.members, seed.member_id, &storage::MemberRecord::id) > 0;
               });
  const auto other = std::ranges::find_if(facts.seeds, [&facts](const JoinPeers::Seed& seed) {
    return seed.has_leader && seed.cluster_id != facts.cluster_id;
  });
  const bool has_other = other != facts.seeds.end();
  explained_at_ = is_astray_ && (has_other || !facts.misses_member) ? std::min(explained_at_, now) : now;
  Metrics::Labels labels;
  if (now - explained_at_ > patience_)
    labels["cluster"] = has_other ? absl::StrCat(absl::Hex(other->cluster_id)) : "none";
  absl::MutexLock lock(&mu_);
  if (std::exchange(labels_, labels) != labels && !labels.empty())
    KEEL_LOG_WARN("--join leads to no member of this cluster; see `keelctl doctor`", {{"other", labels["cluster"]}});
}

Metrics::Labels SeedWatch::labels() const {
  absl::MutexLock lock(&mu_);
  return labels_;
}

}  // namespace keel::server
