#include "raft/feeder_choice.h"

#include <algorithm>
#include <tuple>

namespace keel::raft {
namespace {

// The candidate with the lowest total cost becomes the feeder. Costs are in microseconds of round-trip time.
// kLeaderCost, kPreferenceCost and kAvoidedCost each exceed the sum of all smaller costs.
constexpr uint64_t kHopCost = 5'000;
constexpr uint64_t kUnmeasuredCost = 50'000;
constexpr uint64_t kRoundTripMax = 10'000'000;
constexpr uint64_t kLeaderCost = 100'000'000;
constexpr uint64_t kPreferenceCost = 10 * kLeaderCost;
constexpr int kPreferencesMax = 100;
constexpr uint64_t kAvoidedCost = 2 * kPreferenceCost * kPreferencesMax;

// A chain of observers longer than this is treated as a loop.
constexpr size_t kHopsMax = 32;

// These durations are in election timeouts.
constexpr uint64_t kOfferLasts = 2;
constexpr uint64_t kAvoidSilent = 10;
constexpr uint64_t kAvoidLoopMax = 8;
constexpr uint64_t kForget = 20;

// An observer collects offers for this many ticks before it chooses its first feeder.
constexpr uint64_t kFirstChoiceTicks = 3;

}  // namespace

bool FeederChoice::Note(MemberId from, const Feed& feed, uint64_t now) {
  Candidate& candidate = candidates_[from];
  const bool loops = feed.path.size() > kHopsMax || std::ranges::find(feed.path, self_) != feed.path.end();
  if (loops) {
    candidate.state = State::kLoops;
  } else if (feed.leader == kNobody) {
    candidate.state = State::kNoLeader;
  } else {
    candidate.state = feed.commit < due_ ? State::kLags : State::kAble;
    newest_ = std::max(newest_, feed.commit);
    first_offer_at_ = first_offer_at_.value_or(now);
  }
  candidate.heard_at = now;
  candidate.commit = feed.commit;
  candidate.leads = feed.leader == from;
  candidate.hops = feed.path.size();
  if (from == feeder_ && feed.epoch != 0 && candidate.state == State::kAble) fed_at_ = now;
  if (loops && HintOf(from).preference != 0) loop_ = from;
  if (!loops && loop_ == from) loop_ = kNobody;
  return !loops;
}

void FeederChoice::NoteDied(MemberId peer) {
  if (const auto found = candidates_.find(peer); found != candidates_.end()) found->second.state = State::kDied;
}

void FeederChoice::Tick(uint64_t now) {
  if (now % timeout_ != 0) return;
  due_ = std::exchange(recent_, std::exchange(newest_, Index(0)));
  std::erase_if(candidates_, [&](const auto& candidate) {
    return candidate.first != feeder_ && now - candidate.second.heard_at >= kForget * timeout_;
  });
}

void FeederChoice::Choose(uint64_t now, Index commit) {
  const MemberId best = Best(now);
  if (feeder_ == kNobody) {
    if (best == kNobody || WaitsForBetterOffers(best, now)) return;
  } else if (const char* const why = WhyLeave(best, now, commit)) {
    reason_ = why;
  } else {
    return;
  }
  feeder_ = best;
  fed_at_ = now;
}

// Returns whether to delay the first choice of a feeder. A new observer begins with a snapshot, which should come from
// the best member and not from the first to answer.
bool FeederChoice::WaitsForBetterOffers(MemberId best, uint64_t now) const {
  if (HintOf(best).preference == 1) return false;
  const bool has_preference = std::ranges::any_of(hints_, [](const FeederHint& hint) { return hint.preference != 0; });
  return now < first_offer_at_.value_or(now) + (has_preference ? timeout_ : kFirstChoiceTicks);
}

const char* FeederChoice::WhyLeave(MemberId best, uint64_t now, Index commit) {
  Candidate& current = candidates_.at(feeder_);
  if (current.state == State::kDied) return "its process has ended";
  if (current.state == State::kLoops) {
    // Avoids this feeder for a random time. All observers in the loop switch feeders together, and with equal delays
    // they could form the same loop again.
    current.avoided_until = now + timeout_ + random_.Below(kAvoidLoopMax * timeout_);
    return "it is fed through this observer";
  }
  if (best == kNobody) return nullptr;
  if (now - fed_at_ >= timeout_) {
    if (current.state == State::kNoLeader) return "it hears no leader, or takes no entries";
    if (current.state == State::kLags) return "it lags behind the other members";
    // Avoids the unresponsive feeder for a while. In a one-way partition its offers still arrive, so it would otherwise
    // be chosen again.
    current.avoided_until = now + kAvoidSilent * timeout_;
    return "it does not answer";
  }
  if (current.state != State::kAble || commit < std::min(due_, current.commit) || commit == Index(0)) return nullptr;
  // Switches only to a feeder that is better by a margin, because round-trip times vary.
  const uint64_t cost = Cost(best, candidates_.at(best), now);
  const uint64_t margin = kHopCost + cost % kLeaderCost / 4;
  return cost + margin < Cost(feeder_, current, /*now=*/UINT64_MAX) ? "a better feeder is available" : nullptr;
}

MemberId FeederChoice::Best(uint64_t now) const {
  MemberId best = kNobody;
  std::tuple<uint64_t, uint64_t> least;
  for (const auto& [id, candidate] : candidates_) {
    if (id == feeder_ || candidate.state != State::kAble || now - candidate.heard_at > kOfferLasts * timeout_) continue;
    if (candidate.hops > 0 && id > self_ && HintOf(id).preference == 0) continue;
    // Breaks near-ties by a hash of both ids, so that observers spread over the members.
    const std::tuple rank(Cost(id, candidate, now) / kHopCost, Random(self_.value() ^ id.value()).Next());
    if (best != kNobody && rank >= least) continue;
    best = id;
    least = rank;
  }
  return best;
}

uint64_t FeederChoice::Cost(MemberId id, const Candidate& candidate, uint64_t now) const {
  // Feeders that have failed are retried in the order of their failures.
  if (now < candidate.avoided_until) return kAvoidedCost + (candidate.avoided_until - now) * kHopCost;
  const FeederHint hint = HintOf(id);
  if (hint.preference > 0) return kPreferenceCost * static_cast<uint64_t>(std::min(hint.preference, kPreferencesMax));
  return kPreferenceCost * (kPreferencesMax + 1) + (candidate.leads ? kLeaderCost : 0) + kHopCost * candidate.hops +
         std::min(hint.round_trip_us.value_or(kUnmeasuredCost), kRoundTripMax);
}

FeederHint FeederChoice::HintOf(MemberId id) const {
  const auto found = std::ranges::find(hints_, id, &FeederHint::id);
  return found == hints_.end() ? FeederHint{.id = id} : *found;
}

}  // namespace keel::raft
