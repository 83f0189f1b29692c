#include "server/cluster/joining/autopilot.h"

#include <algorithm>
#include <utility>
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/status_macros.h"
#include "server/cluster/joining/layout.h"

namespace keel::server {
namespace {

// A member that was admitted and has never started loses its seat after this many periods of Options::stable.
constexpr int kPeriodsForFirstStart = 6;

std::string NameOrId(const storage::MemberRecord& member) {
  return member.name.empty() ? absl::StrCat(absl::Hex(member.id)) : member.name;
}

Autopilot::Step Removal(const storage::MemberRecord& member, const char* why) {
  Autopilot::Step step{.what = absl::StrCat("removed member ", NameOrId(member), ", which ", why)};
  step.plan.change.remove = {raft::MemberId(member.id)};
  return step;
}

}  // namespace

void Autopilot::Observe(Facts facts) {
  for (const storage::MemberRecord& member : facts.view.members) {
    const storage::MemberRecord* const before = facts_.view.Find(member.id);
    if (!member.awaits_vote) {
      promoted_.erase(member.name);
    } else if (before != nullptr && before->observer) {
      promoted_.insert(member.name);
    }
  }
  facts_ = std::move(facts);
  std::ranges::stable_sort(facts_.view.members, [](const auto& a, const auto& b) {
    return !a.name.empty() && (b.name.empty() || NameLess(a.name, b.name));
  });
  std::erase_if(caught_up_since_, [this](const auto& entry) { return !IsPresent(entry.first); });
  std::erase_if(absent_since_, [this](const auto& entry) {
    return IsPresent(entry.first) || facts_.view.Find(entry.first) == nullptr;
  });
  for (const storage::MemberRecord& member : facts_.view.members) {
    if (!IsPresent(member.id)) absent_since_.emplace(member.id, facts_.now);
    if (IsReadyToVote(facts_.view, member.id)) caught_up_since_.emplace(member.id, facts_.now);
  }
}

size_t Autopilot::WantedSize() const { return facts_.layout.size() != 0 ? facts_.layout.size() : facts_.declared_size; }

bool Autopilot::IsDead(uint64_t id) const {
  const storage::MemberRecord& member = *facts_.view.Find(id);
  if (member.awaits_vote && member.name.empty()) return false;  // It has kPeriodsForFirstStart.
  return options_.remove_dead_after != absl::ZeroDuration() && IsAbsent(id, options_.remove_dead_after);
}

// The seat of a dead member is free for its replacement.
size_t Autopilot::Seats() const {
  return std::ranges::count_if(facts_.view.members,
                               [this](const auto& member) { return HasSeat(member) && !IsDead(member.id); });
}

size_t Autopilot::Voters() const { return std::ranges::count_if(facts_.view.members, &storage::MemberRecord::votes); }

bool Autopilot::IsPresent(uint64_t id) const { return id == facts_.view.self || facts_.view.connected.contains(id); }

bool Autopilot::IsCaughtUp(uint64_t id, absl::Duration since) const {
  return IsReadyToVote(facts_.view, id) && !facts_.unfit.contains(id) &&
         facts_.now - caught_up_since_.at(id) >= since && facts_.view.connected.at(id) >= since;
}

bool Autopilot::IsAbsent(uint64_t id, absl::Duration since) const {
  return !IsPresent(id) && facts_.now - absent_since_.at(id) >= since;
}

bool Autopilot::HasQuorumWithout(uint64_t id) const {
  int surplus = 0;
  for (const storage::MemberRecord& member : facts_.view.members) {
    if (member.id != id && member.votes())
      surplus += IsPresent(member.id) && !facts_.unfit.contains(member.id) ? 1 : -1;
  }
  return surplus > 0;
}

Autopilot::Step Autopilot::Next() const {
  if (facts_.declared_size == 0) return FollowZones();
  for (const auto rule : {&Autopilot::AdoptSize, &Autopilot::Shrink, &Autopilot::Grow, &Autopilot::RemoveDead}) {
    if (Step step = (this->*rule)(); !step.what.empty()) return step;
  }
  // While the cluster shrinks, a preferred zone must not draw the leadership back to a member that has to go.
  return facts_.layout.size() != 0 && Seats() > WantedSize() ? Step() : FollowZones();
}

// The size follows the settings once all voters that are present agree on a value, and one of them has changed to it
// since the last adoption or resize. So neither a stale file nor an unchanged flag undoes a change.
Autopilot::Step Autopilot::AdoptSize() const {
  const uint32_t size = facts_.declared_size;
  bool is_new = false;
  size_t voters = 0;
  for (const storage::MemberRecord& member : facts_.view.members) {
    // A voter that merely restarts must not lose its say in its own removal.
    const absl::Duration restart = size < facts_.layout.size() ? options_.stable : absl::ZeroDuration();
    if (!member.votes() || IsAbsent(member.id, restart)) continue;
    const joining::Profile& profile = ProfileOf(facts_.layout, member.id);
    if (profile.declared_size() != size) return {};
    is_new = is_new || profile.declared_at() > facts_.layout.declared_at();
    ++voters;
  }
  // New members refuse clients until there is a size, which protects no write if the leader serves already.
  const bool is_forming = facts_.layout.size() == 0 && !options_.has_served;
  if (!is_new || size == facts_.layout.declared_size() || (is_forming && voters < size) || !HasQuorumWithout(0))
    return {};
  return {.what = absl::StrCat(
              is_forming ? "formed the cluster with size " : "the members' settings changed the size to ", size),
          .adopted_size = size};
}

Autopilot::Step Autopilot::Shrink() const {
  if (facts_.layout.size() == 0 || Seats() <= WantedSize()) return {};
  const std::vector<storage::MemberRecord>& members = facts_.view.members;
  const storage::MemberRecord* last = nullptr;  // The highest name beyond the size that the quorum can do without.
  size_t kept = 0;
  for (const storage::MemberRecord& member : members) {
    if (!HasSeat(member)) continue;
    // A newcomer's name is not known yet, and may be among the lowest.
    if (member.awaits_vote && member.name.empty()) return {};
    if (kept == WantedSize() && HasQuorumWithout(member.id)) last = &member;
    if (kept < WantedSize() && !IsDead(member.id)) ++kept;
  }
  if (last == nullptr || (last->votes() && Voters() <= WantedSize())) return {};
  // A former leader may have handed over in order to repair itself, and needs time to leave.
  const auto steady = std::ranges::find_if(members, [&](const storage::MemberRecord& member) {
    return &member != last && member.votes() && IsCaughtUp(member.id, options_.stable);
  });
  if (last->id != facts_.view.self) {
    // Two voters cannot spare one for a repair. The last member leads when it removes the other one, so a cluster does
    // not shrink to a damaged member either.
    const bool leaves_two = last->votes() && Voters() == 3;
    if (facts_.is_damaged || (leaves_two && steady == members.end())) return {};
    return Removal(*last, "is beyond the cluster's size");
  }
  if (steady == members.end()) return {};
  return {.what = absl::StrCat("handed leadership to ", NameOrId(*steady),
                               ", because this member is beyond the cluster's size"),
          .successor = steady->id};
}

Autopilot::Step Autopilot::Grow() const {
  // A cluster that is still forming serves nobody, so it has nothing to lose by haste.
  const absl::Duration stable = facts_.layout.size() == 0 ? absl::ZeroDuration() : options_.stable;
  for (const storage::MemberRecord& member : facts_.view.members) {
    Step step;
    if (member.awaits_vote && !member.name.empty() && IsCaughtUp(member.id, stable)) {
      step.what = absl::StrCat("member ", member.name, " has caught up and votes from now on");
      step.plan.change.add_voters = {raft::MemberId(member.id)};
      return step;
    }
    // An observer that runs without --join stays an observer.
    if (member.observer && Seats() < WantedSize() && IsPresent(member.id) &&
        ProfileOf(facts_.layout, member.id).declared_size() != 0) {
      step.what = absl::StrCat("observer ", NameOrId(member), " will become a voter");
      step.plan.change.add_learners = {raft::MemberId(member.id)};
      step.plan.Describe(member.id, member.peer_urls, /*learner=*/false);
      return step;
    }
  }
  return {};
}

Autopilot::Step Autopilot::RemoveDead() const {
  for (const storage::MemberRecord& member : facts_.view.members) {
    if (member.awaits_vote && member.name.empty() && IsAbsent(member.id, kPeriodsForFirstStart * options_.stable))
      return Removal(member, "has never started");
    if (!IsDead(member.id)) continue;
    // A voter stays until its replacement votes, because it may yet return when a majority needs it.
    if (member.votes() && (Voters() <= WantedSize() || !HasQuorumWithout(member.id))) continue;
    return Removal(member, "has been away for longer than --remove-dead-after");
  }
  return {};
}

// Each member ranks itself, so members with different --leader-zones cannot pass the leadership back and forth.
Autopilot::Step Autopilot::FollowZones() const {
  const auto rank = [this](uint64_t id) {
    const uint32_t listed = ProfileOf(facts_.layout, id).leader_rank();
    return listed == 0 ? UINT32_MAX : listed;
  };
  Step step;
  uint32_t best = rank(facts_.view.self);
  for (const storage::MemberRecord& member : facts_.view.members) {
    if (!member.votes() || rank(member.id) >= best || !IsCaughtUp(member.id, options_.stable)) continue;
    best = rank(member.id);
    step = {.what = absl::StrCat("handed leadership to ", member.name, ", whose zone --leader-zones prefers"),
            .successor = member.id};
  }
  return step;
}

absl::StatusOr<MemberPlan> Autopilot::Admit(const joining::Request& request, uint64_t new_id) const {
  const auto refuse = [](const auto&... words) { return absl::FailedPreconditionError(absl::StrCat(words...)); };
  const std::vector<std::string> urls(request.peer_urls().begin(), request.peer_urls().end());
  KEEL_RETURN_IF_ERROR(CheckPeerUrls(urls));
  if (request.name().empty()) return refuse("the caller has no name");
  if (request.membership_index() != facts_.view.membership_index) return refuse("it admits one member at a time");
  MemberPlan plan;
  uint64_t former = 0;
  const storage::MemberRecord* moved = nullptr;  // It is listed at the caller's address, but runs at another one.
  for (const storage::MemberRecord& member : facts_.view.members) {
    const bool has_address = std::ranges::find_first_of(member.peer_urls, urls) != member.peer_urls.end();
    if (member.name != request.name() && !has_address) continue;
    if (member.name.empty() && member.directory.id == 0) return MemberPlan{.newcomer = member.id};
    if (!member.name.empty() && member.name != request.name() && IsPresent(member.id)) {
      moved = &member;
      continue;
    }
    if (former != 0 || (!member.name.empty() && member.name != request.name() && !IsDead(member.id))) {
      return refuse("member ", NameOrId(member), " is listed at ", absl::StrJoin(member.peer_urls, ","),
                    "; correct --name or the address, or run `keelctl member remove` if that member is gone for good");
    }
    if (!IsAbsent(member.id, has_address ? absl::ZeroDuration() : options_.stable)) {
      return refuse("member ", NameOrId(member), " at ", absl::StrJoin(member.peer_urls, ","),
                    " has answered lately; a member is replaced only when it is gone");
    }
    if (!HasQuorumWithout(member.id)) return refuse("the other members are no healthy majority");
    former = member.id;
    plan.change.remove = {raft::MemberId(former)};
  }
  if (moved != nullptr) {
    // The caller's former self may be listed where a running member now is, and so keep that one's address in use.
    if (former != 0) return plan;
    return refuse("member ", moved->name, " is still listed at ", absl::StrJoin(urls, ","),
                  "; if that lasts, run `keelctl member remove` for the absent member to whose address it has moved");
  }
  const bool inherits_seat = former != 0 && HasSeat(*facts_.view.Find(former));
  const bool gets_seat = inherits_seat || Seats() < WantedSize();
  if (!gets_seat && request.voter_only() && !promoted_.contains(request.name()))
    return refuse("the cluster has its size; stop this member, or it will return as an observer");
  (gets_seat ? plan.change.add_learners : plan.change.add_observers).emplace_back(new_id);
  plan.Describe(new_id, urls, /*learner=*/false);
  plan.newcomer = new_id;
  return plan;
}

}  // namespace keel::server
