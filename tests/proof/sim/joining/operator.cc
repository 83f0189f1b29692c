#include "tests/proof/sim/joining/operator.h"

#include <algorithm>

namespace keel::sim::join {
namespace {

bool IsUp(const Host& host) { return host.member != nullptr || !host.waits_for.empty(); }

// The data of a member that has lost its place counts only as a whole, as the source of a restore.
bool CanContribute(const Site& site, const Host& host) { return IsUp(host) && !site.StandingOf(host).is_outside(); }

bool HasUsableState(const Host& host) {
  return host.member != nullptr || (host.has_state_volume && !host.data->state_is_damaged &&
                                    host.data->state.applied.index >= host.data->base.index);
}

}  // namespace

std::optional<server::WayOut> Operator::AskDoctor() const {
  for (const Host& host : site_.hosts) {
    if (!IsUp(host)) continue;
    if (auto way = server::FindWayOut(site_.StandingOf(host), site_.SurveyFor(host), ""); way.has_value()) return way;
  }
  for (const Host& host : site_.hosts) {
    const std::string advice = host.applicant != nullptr ? host.applicant->waits_for() : "";
    for (const Host& holder : site_.hosts) {
      if (advice.find("former-* of " + holder.name + ",") == std::string::npos) continue;
      return server::WayOut{.step = server::WayOut::Step::kRestore, .former_member = holder.name, .advice = advice};
    }
  }
  return std::nullopt;
}

bool Operator::FollowAdvice() {
  const std::string before = site_.token;
  for (const Host& host : site_.hosts) {
    // A member that returns after a recovery or an accepted loss asks for the consent that those have had.
    if (const size_t at = host.waits_for.find("=loss-"); at != std::string::npos)
      site_.token = host.waits_for.substr(at + 1, host.waits_for.find(' ', at) - at - 1);
  }
  if (site_.token == before) {
    const std::optional<server::WayOut> way = AskDoctor();
    if (!way.has_value() || way->step == server::WayOut::Step::kMend) return false;
    world_.Trace("the operator reads: ", way->finding, ": ", way->advice);
    AcceptLoss();
    site_.token = way->token;
    if (way->step == server::WayOut::Step::kRestore) Restore(way->former_member);
  }
  site_.may_remove = true;
  world_.RunFor(20 * kSecond);
  return true;
}

// The new cluster begins empty, so the writes of the source are checked here.
void Operator::Restore(const std::string& former_member) {
  const auto source = std::ranges::find(site_.hosts, former_member, &Host::name);
  CheckWrites({.writes = source != site_.hosts.end() ? site_.FormerWritesOf(*source) : std::vector<int64_t>()});
  for (Host& host : site_.hosts) site_.Wipe(host);
}

void Operator::AcceptLoss() {
  std::set<int64_t> lost = site_.acknowledged;
  for (const Host& host : site_.hosts) {
    if (!IsUp(host) && host.applicant == nullptr) continue;
    for (const int64_t write : site_.FormerWritesOf(host)) lost.erase(write);
    if (!CanContribute(site_, host)) continue;
    const Data& data = *host.data;
    const bool has_log = host.member != nullptr || host.has_log_volume;
    // An older copy counts only as a whole.
    if (data.is_rolled_back && (!has_log || data.log_is_damaged || !HasUsableState(host))) continue;
    for (const int64_t write : data.state.writes) {
      if (HasUsableState(host)) lost.erase(write);
    }
    const bool can_replay = has_log && std::ranges::any_of(site_.hosts, [&](const Host& other) {
                              return CanContribute(site_, other) && HasUsableState(other) &&
                                     other.data->founding_id == data.founding_id &&
                                     other.data->state.applied.index >= std::max(data.base.index, raft::Index(1));
                            });
    for (const int64_t write : WritesInLog(data)) {
      if (can_replay) lost.erase(write);
    }
  }
  accepted_.merge(lost);
}

void Operator::CheckWrites(const State& state) const {
  const std::set<int64_t> kept(state.writes.begin(), state.writes.end());
  for (const int64_t write : site_.acknowledged)
    Require(kept.contains(write) || accepted_.contains(write), "no-write-lost");
}

}  // namespace keel::sim::join
