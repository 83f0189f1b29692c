#pragma once

// Which member feeds this observer. Pure; time is in ticks.
//
// A member can feed when it hears a leader, has what any member said was committed an election timeout ago, and is not
// itself fed through this observer. Of those that can, the operator's choices come first, in their order; then the
// nearest, where every observer on the way counts as distance; the leader comes last. A feeder is left when it has been
// unable to feed for an election timeout and another is able, and for a clearly better one once this observer has
// caught up.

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
  // `feed.leader` is kNobody when its term is past. False: the sender is fed through this observer, and nothing that it
  // says counts.
  bool Note(MemberId from, const Feed& feed, uint64_t now);
  void NoteDied(MemberId peer);
  void Tick(uint64_t now);
  // `commit` is this observer's.
  void Choose(uint64_t now, Index commit);

  MemberId feeder() const { return feeder_; }
  // Why the last feeder was left.
  const char* reason() const { return reason_; }
  // One of the operator's choices that is fed through this observer.
  MemberId loop() const { return loop_; }
  const std::vector<FeederHint>& hints() const { return hints_; }
  // Some other member than the feeder can feed.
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
    uint64_t avoided_until = 0;  // It has failed as a feeder: until then it comes after all others.
  };

  FeederHint HintOf(MemberId id) const;
  // In microseconds; the lower the better.
  uint64_t Cost(MemberId id, const Candidate& candidate, uint64_t now) const;
  MemberId Best(uint64_t now) const;
  bool WaitsForBetterOffers(MemberId best, uint64_t now) const;
  // nullptr: the feeder stays.
  const char* WhyLeave(MemberId best, uint64_t now, Index commit);

  MemberId self_;
  uint64_t timeout_;
  Random random_;
  std::vector<FeederHint> hints_;
  std::map<MemberId, Candidate> candidates_;

  MemberId feeder_ = kNobody;
  uint64_t fed_at_ = 0;  // The feeder was chosen, or was last seen to feed and to be able to.
  const char* reason_ = "";
  MemberId loop_ = kNobody;
  std::optional<uint64_t> first_offer_at_;

  // The highest commit index heard of in this period of one election timeout, in the last, and in the one before.
  Index newest_;
  Index recent_;
  Index due_;
};

}  // namespace keel::raft
