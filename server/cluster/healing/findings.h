#pragma once

// These are the conclusions from a member's situation and one survey that several rules of Decide() share.

#include <optional>
#include <string>
#include "proto/joining.pb.h"
#include "server/cluster/healing/decision.h"
#include "server/cluster/healing/standing.h"

namespace keel::server {

// The result of one rule. It is nullopt if the rule does not apply.
using Verdict = std::optional<Decision>;

// Returns true if a start has begun a recovery, and has ended before the new founding was drawn.
bool HasUnfinishedRecovery(const Situation& now);

Decision::Witness AsWitness(const joining::Standing& member);

// Each group of rules derives from this class. It borrows the constructor's arguments.
class Findings {
 public:
  Findings(const Situation& now, const Survey& survey)
      : now_(now), own_(now.own), flags_(now.flags), survey_(survey), fellows_(now.own, survey) {}

  bool AsksToRecover() const;

 protected:
  // Returns the first answer from the member's cluster that passes `test`, or null.
  const joining::Standing* FindAnswer(Fellows::Test test) const;
  bool HasWaited() const { return now_.waited >= kPatienceTimeouts; }
  // A follower believes in a dead leader for a while, so its word counts only after that time.
  bool ShowsLeader(const joining::Standing& other) const {
    return other.leads() || (other.has_leader() && HasWaited());
  }
  const joining::Standing* Leader() const;
  bool IsSound() const;
  // The cluster of a new or restored directory has had no outage yet, so a flag must be left over from an earlier one.
  bool AwaitsFounding() const { return AwaitsAdmission(own_) && HasState(own_) && !IsOnlyVoter(own_); }
  bool IsForced() const;
  bool IsOutage() const;
  // Returns the member whose log the operator's consent would keep.
  const joining::Standing& Kept() const;
  // Returns true if the advice of the token has read all archives, but one has not answered now.
  bool LacksArchive() const;
  // Says why the operator's consent must not be acted on, or returns an empty string.
  std::string Objection() const;
  // Returns true if the operator wants to go on with this member, and nothing better answers.
  bool IsLastResort() const { return (AsksToRecover() || flags_.Accept(own_.loss_token())) && Objection().empty(); }
  // It applies if a peer has a state that can replace the member's own.
  Verdict CopyState() const;
  // The data stays in its place until a leader is there to give the member a new one.
  Decision JoinAnew(const std::string& why) const;

  const Situation& now_;
  const joining::Standing& own_;
  const StartFlags& flags_;
  const Survey& survey_;
  const Fellows fellows_;
};

}  // namespace keel::server
