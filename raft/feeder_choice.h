#pragma once

// Chooses this observer's feeder, the member that sends it committed entries. Does no I/O; time is in ticks.
//
// A member is eligible if it is in contact with a leader, lags by at most about an election timeout, and does not get
// its own entries through this observer. Configured feeders rank first, in their order. The others rank by round-trip
// time, plus a penalty for each observer that relays the entries. The leader ranks last. The observer switches to
// another eligible member if its feeder has not worked for an election timeout. Once caught up, it also switches to a
// clearly better one.

#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "base/random.h"
#include "raft/message.h"
#include "raft/types.h"

namespace keel::raft {

class FeederChoice {
 public:
  FeederChoice(MemberId self, uint64_t election_ticks, uint64_t seed)
      : self_(self), timeout_(election_ticks), random_(seed) {}

  void SetHints(std::vector<FeederHint> hints) { hints_ = std::move(hints); }
  // Records a Feed message from `from`. The caller sets `feed.leader` to kNobody if the message's term is stale.
  // Returns false if the message must be ignored because the sender replicates from this observer.
  bool Note(MemberId from, const Feed& feed, uint64_t now);
  void NoteDied(MemberId peer);
  void Tick(uint64_t now);
  // Picks a feeder, or keeps the current one. `commit` is this observer's commit index.
  void Choose(uint64_t now, Index commit);

  MemberId feeder() const { return feeder_; }
  // Returns why this observer left its previous feeder.
  const char* reason() const { return reason_; }
  // Returns a configured feeder that is unusable because it replicates from this observer, or kNobody.
  MemberId loop() const { return loop_; }
  const std::vector<FeederHint>& hints() const { return hints_; }
  // Returns whether a member other than the current feeder could send entries to this observer.
  bool HasOffer(uint64_t now) const { return Best(now) != kNobody; }

  template <typename Sink>
  void DescribeTo(Sink& sink) const {
    sink(feeder_, due_);
    for (const auto& [id, candidate] : candidates_) sink(id, candidate.state, candidate.leads, candidate.hops);
  }

 private:
  enum class State { kAble, kNoLeader, kLags, kLoops, kDied };
  struct Candidate {
    State state = State::kAble;
    uint64_t heard_at = 0;
    Index commit;
    bool leads = false;
    size_t hops = 0;
    uint64_t avoided_until = 0;  // After a failure the candidate ranks last until this tick.
  };

  FeederHint HintOf(MemberId id) const;
  // Returns the candidate's ranking cost, expressed in microseconds of round-trip time. The lowest cost wins.
  uint64_t Cost(MemberId id, const Candidate& candidate, uint64_t now) const;
  MemberId Best(uint64_t now) const;
  bool WaitsForBetterOffers(MemberId best, uint64_t now) const;
  // Returns the reason to leave the current feeder, or null to keep it.
  const char* WhyLeave(MemberId best, uint64_t now, Index commit);

  MemberId self_;
  uint64_t timeout_;
  Random random_;
  std::vector<FeederHint> hints_;
  std::map<MemberId, Candidate> candidates_;

  MemberId feeder_ = kNobody;
  uint64_t fed_at_ = 0;  // The tick at which the feeder was chosen or was last seen working.
  const char* reason_ = "";
  MemberId loop_ = kNobody;
  std::optional<uint64_t> first_offer_at_;

  // These hold the highest commit index reported in the current election-timeout period and in the two before it.
  Index newest_;
  Index recent_;
  Index due_;
};

}  // namespace keel::raft
