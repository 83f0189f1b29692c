#include "server/cluster/healing/findings.h"

#include <algorithm>
#include <utility>
#include <vector>
#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "server/cluster/peer/ancestry.h"

namespace keel::server {

using joining::Standing;

bool HasUnfinishedRecovery(const Situation& now) {
  return now.record.recovers() && now.record.has_recovery() &&
         now.record.recovery().founding_id() == now.own.founding_id();
}

Decision::Witness AsWitness(const Standing& member) { return {member.name(), EndOf(member.ancestry()).index.value()}; }

bool Findings::AsksToRecover() const {
  return IsForced() || (!flags_.recover.empty() && flags_.recover == own_.recovery_token());
}

const Standing* Findings::FindAnswer(Fellows::Test test) const {
  const auto found = std::ranges::find_if(
      survey_.answers, [&](const Standing& other) { return other.cluster_id() == own_.cluster_id() && test(other); });
  return found == survey_.answers.end() ? nullptr : &*found;
}

const Standing* Findings::Leader() const {
  return fellows_.Newest([this](const Standing& other) { return ShowsLeader(other); });
}

bool Findings::IsSound() const { return own_.state() == Standing::SOUND && own_.log() == Standing::SOUND; }

bool Findings::IsForced() const {
  const bool was_forced = (now_.record.was_forced() || now_.was_forced_since) && !flags_.holds_force;
  const bool is_spent = flags_.drills ? now_.record.is_drill() : was_forced || AwaitsFounding();
  return (flags_.forces || flags_.drills) && own_.waits() && (!is_spent || HasUnfinishedRecovery(now_));
}

bool Findings::IsOutage() const {
  return Leader() == nullptr && ((IsOnlyVoter(own_) && IsSound()) || !fellows_.CanElect(CanVote));
}

// An election keeps the writes of every sound voter, but a recovery only this member's.
const Standing& Findings::Kept() const {
  return *fellows_.Newest([this](const Standing& other) {
    return &other == &own_ || (!AsksToRecover() && CanVote(other) && IsVoter(other));
  });
}

bool Findings::LacksArchive() const {
  return !IsForced() && flags_.archive_lead.has_value() && !flags_.archive_lead->is_unknown &&
         fellows_.ArchivedBeyond(Kept()).is_unknown;
}

std::string Findings::Objection() const {
  if (!IsOutage()) return "a sound majority answers";
  if (const Standing* const unsettled = fellows_.Unsettled(); unsettled != nullptr)
    return TroubleOf(*unsettled) + ", but it may hold later writes";
  if (const Standing* const longest = fellows_.LongestOfFork(); absl::c_linear_search(fellows_.forked(), longest))
    return longest->name() + " holds more entries on the other side of a fork";
  const Standing* const kept = &Kept();
  if (flags_.Accept(own_.loss_token()) && kept->last_index() < flags_.promised_index)
    return absl::StrCat("it was to keep entry ", flags_.promised_index, ", which no voter that answers has");
  if (!IsForced() && flags_.archive_lead.has_value()) {
    const ArchiveLead lead = fellows_.ArchivedBeyond(*kept);
    if (lead.index > flags_.archive_lead->index || lead.has_later_history > flags_.archive_lead->has_later_history)
      return "the archive has later writes than its advice has named";
  }
  const Standing* const newer =
      fellows_.Newest([kept](const Standing& other) { return HasToken(other) && LogEnd(other) > LogEnd(*kept); });
  if (newer != nullptr) return newer->name() + " holds later writes";
  if (const Standing* const restored = fellows_.RestoredBeyond(fellows_.LastValidIndex(*kept)); restored != nullptr)
    return restored->name() + " has been restored from a backup with later writes";
  // Two recoveries would make two clusters. Of equal logs, all members choose the same one.
  const Standing* const chosen = fellows_.Newest([this](const Standing& other) {
    return &other == &own_ || (other.asks_to_recover() && !other.recovery_token().empty());
  });
  if (AsksToRecover() && chosen != &own_) return chosen->name() + " holds the same writes, and recovers with them";
  // A token comes with advice that names these losses, but the flag does not.
  if (IsForced() && !flags_.drills && fellows_.BestArchivist().archived_write_index() > fellows_.LastValidIndex(own_))
    return absl::StrCat("the archive has later writes, up to entry ", fellows_.BestArchivist().archived_index());
  const Standing* const further = fellows_.Newest([this](const Standing& other) {
    return &other != &own_ && other.log() != Standing::SOUND && other.synced_index() > fellows_.LastValidIndex(own_);
  });
  if (IsForced() && further != nullptr) return TroubleOf(*further) + ", but it has had later writes";
  if (const std::vector<std::string> urls = BarredVoters(own_, survey_);
      IsForced() ? !urls.empty() : IsMajorityBarred(own_, survey_)) {
    return absl::StrCat("a member may run at ", urls.front(),
                        ", but TLS with it fails, so give this member its usual join secret or peer certificates");
  }
  return AsksToRecover() || !fellows_.CouldPassOver(*kept, own_) ? "" : kept->name() + " holds later writes";
}

Verdict Findings::CopyState() const {
  Decision copy{Decision::Step::kCopyState, TroubleOf(own_)};
  for (const Standing* const donor : fellows_.DonorsFor(own_)) copy.donors.push_back(donor->process());
  return copy.donors.empty() ? std::nullopt : Verdict(std::move(copy));
}

Decision Findings::JoinAnew(const std::string& why) const {
  if (FindAnswer([this](const Standing& other) { return ShowsLeader(other); }) != nullptr)
    return {Decision::Step::kLeave, why};
  // In an outage the others give no advice until this member has a state, and can be weighed.
  if (Verdict copy = CopyState(); copy.has_value() && HasWaited()) return *std::move(copy);
  return {Decision::Step::kWait, why + "; it joins anew once the others have a leader"};
}

}  // namespace keel::server
