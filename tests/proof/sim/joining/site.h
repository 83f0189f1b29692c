#pragma once

#include <array>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <tuple>
#include <vector>
#include "server/cluster/healing/decision.h"
#include "server/cluster/joining/applicant.h"
#include "server/cluster/joining/autopilot.h"
#include "tests/proof/sim/joining/member.h"
#include "tests/proof/sim/world.h"

namespace keel::sim::join {

// Mistakes that a run can plant, to show that the checks notice them.
enum class Mistake : uint8_t {
  kNone,
  kForgetsPromises,
  kTakesSilenceForEmpty,
  kRemovesTheAbsent,
  kTokenOutlivesOutage,
  kAdviceSkipsDamagedLogs,
  kForgetsFormerCluster,
  kRepairsWithoutLeader,
  kCopyIgnoresOriginal,
  kIgnoresVolumeNote,
  kGivesForkUpUnasked,
  kRivalsServeOn,
  kAdviceSkipsFormerMembers,
};

struct Host {
  size_t index = 0;
  std::string name;
  std::string url;
  uint32_t declared_size = 0;
  bool forces = false;              // --force-new-cluster is among its flags.
  bool has_founders_flags = false;  // Its --join names only itself, and its size is 1.
  // These faults pass. They take effect at the next start.
  bool is_powered = true;
  bool is_readable = true;
  bool has_log_volume = true;
  bool has_state_volume = true;
  // The disk.
  joining::Record record;
  std::unique_ptr<Data> data;
  std::vector<int64_t> former_writes;  // The newest folder former-* has these.
  // The process. It waits in the lobby, or has an applicant or a member, unless it is down.
  std::string waits_for;
  uint64_t process = 0;
  std::unique_ptr<server::Applicant> applicant;
  std::unique_ptr<Member> member;
  server::Autopilot autopilot{{}};
  SimTime led_at = 0;
  SimTime serves_since = 0;
  bool is_in_outage = true;
  size_t counted_writes = 0;
  std::map<uint64_t, SimTime> heard_at;  // When each member's link was last up.
};

// Hosts that all run with the same --join, and the network between them. It stands in for the lobby, the lookout and
// LayoutKeeper, and uses their rules. A broken invariant throws std::logic_error.
class Site {
 public:
  static constexpr size_t kHostsMax = 6;
  static constexpr SimTime kTick = 100 * kMillisecond;
  static constexpr SimTime kRound = 300 * kMillisecond;

  Site(World* world, size_t host_count, uint32_t size, Mistake mistake);

  void Crash(Host& host);
  void Wipe(Host& host);
  // Starts a copy of a running member at another address, on a sound network.
  void StartCopy(const Host& original);
  // Puts a copy from the member's present run in the place of its directory, so no peer knows a later start.
  void SetBack(Host& host, const Data& copy, bool has_note);
  void Propose(Host& host, const command::Command& command);
  joining::Standing StandingOf(const Host& host, uint64_t caller = 0) const;
  // Returns the writes that a drill would serve of the data that the host has from before it lost its place.
  std::vector<int64_t> FormerWritesOf(const Host& host) const;
  // Returns the answers that `host` would get on a sound network.
  server::Survey SurveyFor(const Host& host) const;
  // Returns the leader if `size` hosts vote, all others observe, and all have the same members. Otherwise returns null.
  Host* Settled(uint32_t size);

  // The scenario sets these.
  std::vector<Host> hosts;
  std::array<std::array<bool, kHostsMax>, kHostsMax> is_cut = {};  // Messages from the first to the second are lost.
  std::array<std::array<bool, kHostsMax>, kHostsMax> is_unnamed = {};  // The first one's DNS lacks the second.
  // The probability that a member crashes before or after a step of the protocol.
  double crash_chance = 0;
  // The probability that a request arrives seconds late.
  double delay_chance = 0;
  server::Autopilot::Options rules{.stable = absl::Seconds(2)};
  std::string token;
  bool may_remove = false;  // A volume has been lost, the size has changed, or there is a limit for dead members.
  std::map<std::string, int> counts;
  std::set<int64_t> acknowledged;

 private:
  absl::Time Now() const { return absl::FromUnixMicros(world_.now()); }
  void Count(const Host& host, const std::string& what);
  // Runs `action` later, unless the host's process has ended by then.
  void Later(Host& host, SimTime delay, std::function<void()> action);
  bool MayCrash(Host& host);
  void Start(Host& host);
  void Leave(Host& host);

  void Ask(Host& host, const server::Applicant::Round& round, const std::function<void(const server::Survey&)>& done);
  void Answer(Host& host, const joining::Request& request, const std::function<void(joining::Standing)>& answer);
  void Apply(Host& host);
  server::Situation SituationOf(const Host& host) const;
  void Watch(Host& host);
  void Judge(Host& host, const server::Survey& survey);
  void CarryOut(Host& host, const server::Decision& decision);
  void Run(Host& host, const server::Decision& decision);
  void Restart(Host& host);

  Host* Reach(const Host& from, uint64_t member_id);
  void Tick(Host& host);
  void Enrol(Host& host);
  void Publish(Host& host);
  bool Observe(Host& host);
  void Lead(Host& host);
  void Carry(Host& host, const server::MemberPlan& plan);
  void Drain(Host& host);

  World& world_;
  Random random_;
  const Mistake mistake_;
  uint64_t last_id_ = 0;
  std::set<uint64_t> lossy_foundings_;  // A majority may have lost entries in these, so their logs may have forked.
  std::map<std::tuple<uint64_t, raft::Index, raft::Term>, uint64_t>
      digests_;  // By founding, index and, if lossy, term.
};

void Require(bool holds, const char* invariant);

}  // namespace keel::sim::join
