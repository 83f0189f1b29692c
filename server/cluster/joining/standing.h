#pragma once

// The rules for a member that has data and runs with --join (README.md). They do no I/O.

#include <cstdint>
#include <string>
#include <vector>
#include "proto/joining.pb.h"
#include "raft/core.h"
#include "storage/state/state_store.h"

namespace keel::server {

// The outcome of asking the peers.
struct JoinSurvey {
  std::vector<joining::Standing> answers;  // One for each other process that answered.
  std::vector<std::string> silent;         // The addresses of --join that did not answer, each with the reason.
};

struct RunningMember {
  uint64_t cluster_id = 0;
  uint64_t founding_id = 0;
  raft::CoreStatus raft;
  uint64_t membership_index = 0;
  std::vector<storage::MemberRecord> members;
  joining::Layout layout;
  bool caller_is_removed = false;
  bool is_damaged = false;
};
// Returns the member's answer to a survey, without its name and address.
joining::Standing StandingOf(const RunningMember& member);

// Returns true if another member of the cluster has a leader.
bool HasLeaderElsewhere(const joining::Standing& own, const JoinSurvey& survey);

// Returns the member with the newest log among those that can be recovered from, or null. It may be `own`.
const joining::Standing* NewestLog(const joining::Standing& own, const JoinSurvey& survey);

struct StandingVerdict {
  enum class Kind : uint8_t {
    kStay,
    kRejoin,   // The member sets its data aside and joins anew.
    kForeign,  // The data belongs to another cluster than the one behind --join.
    kRecover,  // The member becomes the only one.
  };
  Kind kind = Kind::kStay;
  std::string reason;
};
// Decides what becomes of a member that has had no leader for `leaderless` election timeouts. `token` is --recover.
StandingVerdict JudgeStanding(const joining::Standing& own, const JoinSurvey& survey, double leaderless,
                              const std::string& token);

}  // namespace keel::server
