#pragma once

// What changes of membership are allowed, in the order and with the texts of docs/protocol.md, "Cluster". Pure.

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "storage/state/state_store.h"

namespace keel::server {

struct MemberRules {
  bool strict = true;    // --strict-reconfig-check
  int learners_max = 1;  // --max-learners
};

// The cluster as its leader sees it. Members that await their vote count as the voters they will be.
struct MemberView {
  std::vector<storage::MemberRecord> members;
  uint64_t self = 0;
  // How long the leader has been connected to each other member without a break; who is not connected is not in it.
  std::map<uint64_t, absl::Duration> connected;
  uint64_t last_index = 0;             // Of the leader's log.
  uint64_t membership_index = 0;       // Of the newest change of members.
  std::map<uint64_t, uint64_t> match;  // Of each other member's.
  // Where members say that they are, if that is not where the list has them.
  std::map<uint64_t, std::vector<std::string>> moved_to;

  const storage::MemberRecord* Find(uint64_t id) const;
};

// kInvalidArgument errors::kBadPeerUrls: none, or one that cannot be dialled.
absl::Status CheckPeerUrls(const std::vector<std::string>& peer_urls);

// All others: kNotFound errors::kMemberNotFound; kFailedPrecondition and kUnavailable with the texts that say
// which rule is broken.
absl::Status CheckAdd(const MemberRules& rules, const MemberView& view, const std::vector<std::string>& peer_urls,
                      bool learner);
absl::Status CheckAddObserver(const MemberView& view, const std::vector<std::string>& peer_urls);
absl::Status CheckRemove(const MemberRules& rules, const MemberView& view, uint64_t id);
absl::Status CheckUpdate(const MemberView& view, uint64_t id, const std::vector<std::string>& peer_urls);
// Everybody whose URLs change when `id` gets `peer_urls`: also who has one of them in the list but says that it is
// elsewhere, as when two members exchange their addresses.
std::map<uint64_t, std::vector<std::string>> MovesWith(const MemberView& view, uint64_t id,
                                                       const std::vector<std::string>& peer_urls);
// Of a learner, which gets its vote at once, or of an observer, which awaits it from then on.
absl::Status CheckPromote(const MemberRules& rules, const MemberView& view, uint64_t id);
absl::Status CheckReplace(const MemberRules& rules, const MemberView& view, uint64_t id,
                          const std::vector<std::string>& peer_urls);

// Whether a member that awaits its vote has caught up far enough to get it.
bool IsReadyToVote(const MemberView& view, uint64_t id);

}  // namespace keel::server
