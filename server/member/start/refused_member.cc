#include "server/member/start/refused_member.h"

#include <algorithm>
#include "absl/algorithm/container.h"

namespace keel::server {

void RefusedMember::Note(const joining::Request& caller, const Members& members, absl::Time now) {
  const bool is_listed = std::ranges::count(members, caller.member_id(), &storage::MemberRecord::id) > 0;
  absl::MutexLock lock(&mu_);
  caller_ = caller;
  unlisted_until_ = is_listed ? absl::InfinitePast() : now + absl::Hours(1);
}

uint64_t RefusedMember::Current(const Members& members, absl::FunctionRef<bool(uint64_t)> is_connected,
                                absl::Time now) {
  absl::MutexLock lock(&mu_);
  bool counts = now < unlisted_until_;
  for (const storage::MemberRecord& member : members) {
    const bool has_id = member.id == caller_.member_id();
    const bool has_address = absl::c_find_first_of(member.peer_urls, caller_.peer_urls()) != member.peer_urls.end();
    if ((has_id || has_address) && is_connected(member.id)) caller_.Clear();
    counts = counts || has_id;
  }
  return counts ? caller_.member_id() : 0;
}

}  // namespace keel::server
