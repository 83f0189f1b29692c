#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>
#include "proto/command.pb.h"
#include "raft/membership.h"

namespace keel::server {

// A change of members, as the leader proposes it.
struct MemberPlan {
  // Records the address of a new or moved member. A member without a vote that is not a `learner` awaits its vote.
  void Describe(uint64_t id, const std::vector<std::string>& peer_urls, bool learner) {
    etcdserverpb::Member* const member = context.add_members();
    member->set_id(id);
    for (const std::string& url : peer_urls) member->add_peerurls(url);
    member->set_islearner(learner);
  }
  bool empty() const { return change.empty() && context.members().empty(); }

  raft::MembershipChange change;
  command::MembershipContext context;
  std::optional<uint64_t> newcomer;
};

}  // namespace keel::server
