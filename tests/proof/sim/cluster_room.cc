// This phase runs after the cluster has recovered from its faults, and nearly fills the disks of a few members. While a
// majority has free space, the group must keep committing under a leader with free space.

#include <algorithm>
#include <iterator>

#include "absl/strings/str_cat.h"
#include "tests/proof/sim/cluster.h"

namespace keel::sim {

using raft::MemberId;

std::set<int> Cluster::ChooseVoters(const std::set<int>& nodes, size_t most) {
  std::set<int> chosen;
  for (const int node : nodes) {
    if (checker_.committed_membership().IsVoter(MemberId(static_cast<uint64_t>(node)))) chosen.insert(node);
  }
  const size_t count = std::min<size_t>(chosen.size(), random_.Between(1, static_cast<int64_t>(most)));
  while (chosen.size() > count) {
    chosen.erase(std::next(chosen.begin(), static_cast<std::ptrdiff_t>(random_.Below(chosen.size()))));
  }
  return chosen;
}

void Cluster::CheckWithoutRoom(const std::set<int>& nodes, Workload* workload) {
  const raft::Membership& membership = checker_.committed_membership();
  const size_t here =
      static_cast<size_t>(std::count_if(membership.voters.begin(), membership.voters.end(),
                                        [&](MemberId id) { return nodes.count(static_cast<int>(id.value())) != 0; }));
  const size_t majority = membership.voters.size() / 2 + 1;
  if (here <= majority || IsChanging(nodes)) return;
  const std::set<int> full = ChooseVoters(nodes, here - majority);
  for (const int node : full) {
    const raft::Room room = random_.Chance(0.5) ? raft::Room::kLow : raft::Room::kNone;
    world_.Trace(node, room == raft::Room::kLow ? " has little room" : " has no room");
    member(node).SetRoom(room);
  }

  const SimTime timeout = election_timeout();
  const auto leads_with_room = [&] {
    const int leader = LeaderAmong(nodes);
    return leader != 0 && full.count(leader) == 0;
  };
  leader_has_room_.Require(world_.RunUntil(leads_with_room, 40 * timeout + 40 * kSecond),
                           [&] { return absl::StrCat("nobody with room takes over", Describe(nodes)); });

  // Wait until the full members know that the group goes on without them, and all messages in flight have arrived.
  world_.RunFor(10 * timeout);
  std::map<int, raft::Index> last;
  for (const int node : full) {
    const raft::CoreStatus status = member(node).status();
    const bool is_spared = status.room == raft::Room::kNone && status.need == raft::Need::kSpared;
    // The leader sends no entries to a full member that the quorum does not need (kSpared), so its log must not grow.
    // Skip this check if the network replays messages, because the leader may act on an old report of free space.
    if (is_spared && options_.network.replay == 0) last[node] = status.last.index;
  }
  for (int i = 0; i < 3; ++i) {
    const raft::Index before = checker_.newest_commit();
    bool proposed = false;
    const bool committed = world_.RunUntil(
        [&] {
          const int leader = LeaderAmong(nodes);
          if (!proposed && leader != 0) {
            std::vector<raft::Payload> payloads;
            payloads.emplace_back(workload->Probe());
            proposed = member(leader).Propose(std::move(payloads)).ok();
          }
          return proposed && checker_.newest_commit() > before;
        },
        20 * timeout + 20 * kSecond);
    goes_on_without_room_.Require(committed, [&] {
      return absl::StrCat("a proposal does not commit though a majority has room", Describe(nodes));
    });
  }
  for (const auto& [node, index] : last) {
    spared_gets_nothing_.Require(member(node).status().last.index == index, [&, node = node] {
      return absl::StrCat("member ", node, " has no room, and gets entries all the same", Describe(nodes));
    });
  }

  for (const int node : full) member(node).SetRoom(raft::Room::kEnough);
  const SimTime catch_up = 20 * timeout + 20 * kSecond;
  recovers_catch_up_.Require(world_.RunUntil([&] { return HaveCaughtUp(nodes); }, catch_up), [&] {
    return absl::StrCat("not all have caught up after there was room again", Describe(nodes));
  });
}

}  // namespace keel::sim
