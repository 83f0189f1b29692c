#pragma once

// The rules by which a leader admits members, follows the wanted size and prefers zones (README.md). They do no I/O.

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "proto/joining.pb.h"
#include "server/cluster/membership/member_plan.h"
#include "server/cluster/membership/member_rules.h"

namespace keel::server {

// One Autopilot serves one term of leadership. Not thread-safe.
class Autopilot {
 public:
  struct Options {
    // A member must be healthy this long before it gets a vote or the leadership, and absent this long before a process
    // at another address takes its name.
    absl::Duration stable = absl::Seconds(10);
    absl::Duration remove_dead_after = absl::ZeroDuration();  // Zero keeps dead members.
    bool has_served = false;  // The leader has not begun empty with --join, or has opened to clients before this start.
  };
  struct Facts {
    absl::Time now;
    MemberView view;
    joining::Layout layout;
    uint32_t declared_size = 0;  // The leader's --cluster-size. If it is zero, only the zones are looked after.
    std::set<uint64_t> unfit;    // The followers that are silent, abstain, or lack disk space.
    bool is_damaged = false;     // The leader's own data is damaged or gone.
  };
  // At most one of `plan`, `successor` and `adopted_size` is set.
  struct Step {
    std::string what;  // A line for the log. Empty if there is nothing to do.
    MemberPlan plan;
    uint64_t successor = 0;
    uint32_t adopted_size = 0;
  };

  explicit Autopilot(const Options& options) : options_(options) {}

  // Takes in the current facts, on which the other methods decide.
  void Observe(Facts facts);
  Step Next() const;
  // Answers a JOIN request. The plan's newcomer is `new_id`, or a member at the caller's address that has never
  // started. A plan without a newcomer only removes the caller's former self, and the caller has to ask again.
  absl::StatusOr<MemberPlan> Admit(const joining::Request& request, uint64_t new_id) const;

 private:
  size_t WantedSize() const;
  bool IsDead(uint64_t id) const;
  size_t Seats() const;
  size_t Voters() const;
  bool IsPresent(uint64_t id) const;
  bool IsCaughtUp(uint64_t id, absl::Duration since) const;
  bool IsAbsent(uint64_t id, absl::Duration since) const;
  bool HasQuorumWithout(uint64_t id) const;

  Step AdoptSize() const;
  Step Shrink() const;
  Step Grow() const;
  Step RemoveDead() const;
  Step FollowZones() const;

  Options options_;
  Facts facts_;  // Its members are sorted by name, with the unnamed ones last.
  std::map<uint64_t, absl::Time> caught_up_since_;
  std::map<uint64_t, absl::Time> absent_since_;
  // These observers were offered a seat, and have not voted. Raft cannot make them observers again, so if the absent
  // voter returns, they are removed, and may return at once.
  std::set<std::string> promoted_;
};

// Returns true if the member votes or awaits its vote, and so counts towards the wanted size.
inline bool HasSeat(const storage::MemberRecord& member) { return member.votes() || member.awaits_vote; }

}  // namespace keel::server
