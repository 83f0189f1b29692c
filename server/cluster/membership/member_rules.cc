#include "server/cluster/membership/member_rules.h"

#include <algorithm>
#include <set>

#include "base/errors.h"
#include "base/url.h"

namespace keel::server {
namespace {

// Shorter connections say nothing of a member's health.
constexpr absl::Duration kHealthy = absl::Seconds(5);
// A new voter must be able to acknowledge the next entry at once; what it lags behind it makes up in a moment.
constexpr uint64_t kReadyLag = 256;

size_t Quorum(size_t voters) { return voters / 2 + 1; }

bool CountsAsVoter(const storage::MemberRecord& member) { return !member.learner && !member.observer; }

struct Count {
  size_t voters = 0;
  size_t started = 0;
  size_t healthy = 0;  // The leader itself, and who has been connected to it for a while.
  // The same of those who have their vote, which alone decide until the others have caught up.
  size_t voting = 0;
  size_t voting_healthy = 0;

  // A quorum is there, with as many newcomers who have not been started.
  bool IsHealthy(size_t newcomers = 0) const {
    return healthy >= Quorum(voters + newcomers) && voting_healthy >= Quorum(voting + newcomers);
  }
};

// Of the voters without `except` (0: of all).
Count CountVoters(const MemberView& view, uint64_t except = 0) {
  Count count;
  for (const storage::MemberRecord& member : view.members) {
    if (!CountsAsVoter(member) || member.id == except) continue;
    ++count.voters;
    if (!member.name.empty()) ++count.started;
    const auto connected = view.connected.find(member.id);
    const bool healthy = member.id == view.self || (connected != view.connected.end() && connected->second >= kHealthy);
    count.healthy += healthy ? 1 : 0;
    if (member.awaits_vote) continue;
    ++count.voting;
    count.voting_healthy += healthy ? 1 : 0;
  }
  return count;
}

bool Overlap(const std::vector<std::string>& a, const std::vector<std::string>& b) {
  return std::any_of(a.begin(), a.end(),
                     [&b](const auto& url) { return std::find(b.begin(), b.end(), url) != b.end(); });
}

bool AnyInUse(const MemberView& view, uint64_t except, const std::vector<std::string>& peer_urls) {
  return std::any_of(view.members.begin(), view.members.end(), [&](const storage::MemberRecord& member) {
    return member.id != except && Overlap(peer_urls, member.peer_urls);
  });
}

// Before a member more: the enlarged cluster must have its quorum in members that are there.
absl::Status CheckEnlarged(const MemberView& view, bool learner) {
  const Count count = CountVoters(view);
  if (!learner && !(count.voters == 1 && count.started == 1) && count.started < Quorum(count.voters + 1)) {
    return errors::kTooFewStarted();
  }
  const auto replicas = std::ranges::count(view.members, false, &storage::MemberRecord::observer);
  if (replicas > 1 && count.healthy < std::min(Quorum(count.voters + 1), count.voters)) return errors::kUnhealthy();
  return absl::OkStatus();
}

}  // namespace

const storage::MemberRecord* MemberView::Find(uint64_t id) const {
  const auto found = std::find_if(members.begin(), members.end(), [id](const auto& member) { return member.id == id; });
  return found == members.end() ? nullptr : &*found;
}

absl::Status CheckPeerUrls(const std::vector<std::string>& peer_urls) {
  if (peer_urls.empty()) return errors::kBadPeerUrls();
  for (const std::string& text : peer_urls) {
    if (!ParseUrl(text).ok()) return errors::kBadPeerUrls();
  }
  return absl::OkStatus();
}

absl::Status CheckAdd(const MemberRules& rules, const MemberView& view, const std::vector<std::string>& peer_urls,
                      bool learner) {
  if (absl::Status status = CheckPeerUrls(peer_urls); !status.ok()) return status;
  if (rules.strict) {
    if (absl::Status status = CheckEnlarged(view, learner); !status.ok()) return status;
  }
  if (AnyInUse(view, 0, peer_urls)) return errors::kPeerUrlsInUse();
  const auto learners =
      std::count_if(view.members.begin(), view.members.end(), [](const auto& m) { return m.learner; });
  if (learner && learners >= rules.learners_max) {
    return errors::kTooManyLearners();
  }
  return absl::OkStatus();
}

// An observer changes no quorum, so the health of the others does not matter.
absl::Status CheckAddObserver(const MemberView& view, const std::vector<std::string>& peer_urls) {
  if (absl::Status status = CheckPeerUrls(peer_urls); !status.ok()) return status;
  if (storage::DowngradeTarget(view.members) != 0) {
    return errors::kObserverInDowngrade();
  }
  return AnyInUse(view, 0, peer_urls) ? errors::kPeerUrlsInUse() : absl::OkStatus();
}

absl::Status CheckRemove(const MemberRules& rules, const MemberView& view, uint64_t id) {
  const storage::MemberRecord* member = view.Find(id);
  if (rules.strict && (member == nullptr || CountsAsVoter(*member))) {
    const Count rest = CountVoters(view, id);
    if (rest.started < Quorum(rest.voters)) return errors::kTooFewStarted();
    // Who is down can only be missed less.
    const bool is_up = id == view.self || view.connected.contains(id);
    if (is_up && !rest.IsHealthy()) return errors::kUnhealthy();
  }
  if (member == nullptr) return errors::kMemberNotFound();
  // Without anybody to vote there is nobody to undo it.
  if (CountsAsVoter(*member) && CountVoters(view, id).voting == 0) return errors::kTooFewStarted();
  return absl::OkStatus();
}

absl::Status CheckUpdate(const MemberView& view, uint64_t id, const std::vector<std::string>& peer_urls) {
  if (view.Find(id) == nullptr) return errors::kMemberNotFound();
  const std::map<uint64_t, std::vector<std::string>> moves = MovesWith(view, id, peer_urls);
  std::set<std::string> taken;
  for (const storage::MemberRecord& member : view.members) {
    const auto move = moves.find(member.id);
    for (const std::string& url : move == moves.end() ? member.peer_urls : move->second) {
      if (!taken.insert(url).second) return errors::kPeerUrlsInUse();
    }
  }
  // Other servers leave the syntax to the client; here a member that cannot be dialled would be lost.
  return CheckPeerUrls(peer_urls);
}

std::map<uint64_t, std::vector<std::string>> MovesWith(const MemberView& view, uint64_t id,
                                                       const std::vector<std::string>& peer_urls) {
  std::map<uint64_t, std::vector<std::string>> moves = {{id, peer_urls}};
  for (bool found = true; found;) {
    found = false;
    for (const storage::MemberRecord& member : view.members) {
      const auto said = view.moved_to.find(member.id);
      if (moves.contains(member.id) || said == view.moved_to.end()) continue;
      const bool is_in_the_way = std::any_of(
          moves.begin(), moves.end(), [&member](const auto& move) { return Overlap(move.second, member.peer_urls); });
      if (!is_in_the_way) continue;
      moves.emplace(member.id, said->second);
      found = true;
    }
  }
  return moves;
}

absl::Status CheckPromote(const MemberRules& rules, const MemberView& view, uint64_t id) {
  const storage::MemberRecord* member = view.Find(id);
  if (member == nullptr) return errors::kMemberNotFound();
  if (member->observer) {
    if (member->name.empty() || !view.connected.contains(id)) {
      return errors::kObserverUnreachable();
    }
    const Count count = CountVoters(view);
    return rules.strict && count.started + 1 < Quorum(count.voters + 1) ? errors::kTooFewStarted() : absl::OkStatus();
  }
  if (!member->learner) return errors::kNotALearner();
  const auto match = view.match.find(id);
  const uint64_t at = match == view.match.end() ? 0 : match->second;
  if (static_cast<double>(at) < 0.9 * static_cast<double>(view.last_index)) {
    return errors::kLearnerLags();
  }
  const Count count = CountVoters(view);
  const size_t started = count.started + (member->name.empty() ? 0 : 1);
  if (rules.strict && started < Quorum(count.voters + 1)) return errors::kTooFewStarted();
  return absl::OkStatus();
}

absl::Status CheckReplace(const MemberRules& rules, const MemberView& view, uint64_t id,
                          const std::vector<std::string>& peer_urls) {
  if (absl::Status status = CheckPeerUrls(peer_urls); !status.ok()) return status;
  const storage::MemberRecord* member = view.Find(id);
  if (member == nullptr) return errors::kMemberNotFound();
  if (CountsAsVoter(*member)) {
    const Count rest = CountVoters(view, id);
    // The newcomer has to be in the quorum of nobody before it has been started.
    if (rest.started < Quorum(rest.voters + 1)) return errors::kTooFewStarted();
    if (rules.strict && !rest.IsHealthy(1)) return errors::kUnhealthy();
  }
  // The one that goes may pass its address on.
  if (AnyInUse(view, id, peer_urls)) return errors::kPeerUrlsInUse();
  return absl::OkStatus();
}

bool IsReadyToVote(const MemberView& view, uint64_t id) {
  const auto match = view.match.find(id);
  // A former observer refuses to vote until its log holds the change that made it a learner.
  return view.connected.contains(id) && match != view.match.end() && match->second > 0 &&
         match->second >= view.membership_index && match->second + kReadyLag >= view.last_index;
}

}  // namespace keel::server
