#include "tools/keelctl/agent/wanted_state.h"

#include <algorithm>
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "base/sha256.h"
#include "records/drain.h"
#include "server/layers/discovery/consul/agent_protocol.h"
#include "server/layers/discovery/model/maintenance.h"

namespace keel::ctl::agent {
namespace {

namespace consul = server::consul;

// The leader removes an instance after a critical minute at the earliest, and the agent sees its beginning late.
constexpr absl::Duration kReapedAfter = absl::Seconds(30);
constexpr char kStoredOrigin[] = "stored-";
constexpr size_t kRemovalsMax = 1024;
constexpr size_t kRemovalBytesMax = 4096;

int RepairRank(const HostChange& change) {
  if (change.instance.empty()) return 0;
  return change.is_instance ? 1 : 2;
}

// The new token may have no right to replace the removed instance, if a rollback brings that back.
bool HandsOver(const HostChange& removal, const HostChange& next) {
  const std::string former = CredentialOf(removal.request);
  return !next.removes && !former.empty() && former != CredentialOf(next.request);
}

}  // namespace

server::HttpRequest OwnRemoval(const std::string& id, bool is_instance) {
  return {.method = "PUT",
          .path = absl::StrCat("/v1/agent/", is_instance ? "service" : "check", "/deregister/", id),
          .headers = {{consul::kFileHeader, "agent"}}};
}

bool WantedState::HasRoomFor(const HostChange& change) const {
  if (!change.parsed.has_add()) return true;
  size_t bytes = 0;
  for (const HostChange& old : wanted_) {
    const bool is_replaced =
        old.is_instance == change.is_instance && old.instance == change.instance && old.checks == change.checks;
    if (is_replaced && change.Bytes() <= old.Bytes()) return true;
    bytes += old.Bytes();
  }
  return wanted_.size() < kHostChangesMax && bytes < kHostChangeBytesMax;
}

std::string WantedState::OriginOf(const HostChange& change) const {
  Sha256 hash;
  hash.Update(change.request.body);
  return absl::StrCat(is_stored_ ? kStoredOrigin : "", absl::BytesToHexString(hash.Finish().substr(0, 8)));
}

bool WantedState::ShouldKnow(const std::string& origin) const {
  return is_stored_ && origin.starts_with(kStoredOrigin);
}

bool WantedState::HasOtherChecks(const HostChange& registration) const {
  return std::ranges::any_of(wanted_, [&registration](const HostChange& each) {
    return each.instance == registration.instance && !std::ranges::includes(registration.checks, each.checks);
  });
}

const HostChange* WantedState::LastRegistration(const std::string& instance) const {
  const auto last = std::find_if(wanted_.rbegin(), wanted_.rend(),
                                 [&](const HostChange& each) { return each.is_instance && each.instance == instance; });
  return last == wanted_.rend() ? nullptr : &*last;
}

bool WantedState::HasRemoved(const std::string& instance) const {
  return LastRegistration(instance) == nullptr && std::ranges::any_of(removals_, [&](const HostChange& each) {
           return each.is_instance && each.instance == instance;
         });
}

void WantedState::NoteRemoval(const HostChange& change) {
  if (change.Bytes() <= kRemovalBytesMax) removals_.push_back(change);
  if (removals_.size() > kRemovalsMax) removals_.pop_front();
}

void WantedState::Note(const HostChange& change) {
  if (change.is_heartbeat()) return;
  std::erase_if(removals_, [&change](const HostChange& old) {
    if (old.is_instance) return change.is_instance && change.instance == old.instance && !HandsOver(old, change);
    return std::ranges::includes(change.checks, old.checks);
  });
  if (change.removes) NoteRemoval(change);
  for (HostChange& old : wanted_) {
    for (const std::string& check : change.checks) old.checks.erase(check);
  }
  // An earlier registration of the instance stays for the checks that only it defines.
  std::erase_if(wanted_, [&change](const HostChange& old) {
    if (change.is_instance && old.instance == change.instance)
      return change.removes || change.drops_other_checks || old.checks.empty();
    return !old.is_instance && old.checks.empty();
  });
  if (!change.removes) wanted_.insert(std::ranges::upper_bound(wanted_, RepairRank(change), {}, RepairRank), change);
}

std::vector<HostChange> WantedState::UnknownDrains(const consulpb::NodeState& state) const {
  if (state.rollback_revision() != rollback_revision_) return {};  // It may have brought an ended drain back.
  std::set<std::string> drained;
  for (const consulpb::Registration& record : state.records()) {
    for (const consulpb::Check& check : record.checks()) {
      if (check.kind() == consulpb::Check::MAINTENANCE && check.origin().empty()) drained.insert(record.id());
    }
  }
  std::vector<HostChange> drains;
  // An instance's checks come before it in this order, and its latest registration before the older ones.
  for (auto each = wanted_.rbegin(); each != wanted_.rend() && !drained.empty(); ++each) {
    if (each->checks.contains(consul::MaintenanceCheckId(each->instance))) drained.erase(each->instance);
    if (!each->is_instance || drained.erase(each->instance) == 0) continue;
    const server::HttpRequest request{.method = "PUT",
                                      .path = "/v1/agent/service/maintenance/" + each->instance,
                                      .query = "enable=true&reason=" + consul::EncodePath(records::kDrainNote)};
    auto drain =
        HostChange::Of(WithCredential(request, CredentialOf(each->request)), each->parsed.add().node(), each->at);
    if (drain.ok()) drains.push_back(*std::move(drain));
  }
  return drains;
}

void WantedState::ForgetFiles(absl::FunctionRef<bool(const HostChange&)> is_kept) {
  std::erase_if(wanted_, [is_kept](const HostChange& each) { return !each.file.empty() && !is_kept(each); });
}

void WantedState::ForgetReaped(const consulpb::NodeState& state, absl::Time now) {
  std::map<std::string, absl::Time> gone = std::exchange(failing_since_, {});
  for (const consulpb::Registration& record : state.records()) {
    const auto known = gone.extract(record.id());
    for (const consulpb::Check& check : record.checks()) {
      if (check.remove_after_ms() > 0 && check.health() == consulpb::CRITICAL)
        failing_since_[record.id()] = known.empty() ? now : known.mapped();
    }
  }
  for (const auto& [id, since] : gone) {
    if (id.empty() || now - since < kReapedAfter) continue;
    if (const auto removal = HostChange::Of(OwnRemoval(id, /*is_instance=*/true), state.records(0).node(), now);
        removal.ok())
      Note(*removal);
  }
}

std::vector<server::HttpRequest> WantedState::RepeatRemovals(const Origins& instances, const Origins& checks,
                                                             bool is_rolled_back) {
  std::vector<server::HttpRequest> requests;
  std::erase_if(removals_, [&](const HostChange& each) {
    const Origins& listed = each.is_instance ? instances : checks;
    const auto found = listed.find(each.is_instance ? each.instance : *each.checks.begin());
    if (found == listed.end()) return false;
    const HostChange* const heir = each.is_instance ? LastRegistration(each.instance) : nullptr;
    if (heir != nullptr && (!is_rolled_back || OriginOf(*heir) == found->second)) return false;
    // Without a rollback, a listed id is a new registration by another caller, so the old removal is forgotten.
    if (!is_rolled_back) return true;
    requests.push_back(OwnRemoval(found->first, each.is_instance));
    return false;
  });
  return requests;
}

std::vector<server::HttpRequest> WantedState::Repairs(const consulpb::NodeState& state,
                                                      const std::set<std::string>& incomplete, absl::Time now) {
  // What a rollback has taken away has not ended by right.
  const bool is_rolled_back = state.rollback_revision() != rollback_revision_;
  if (std::exchange(listed_rollback_, state.rollback_revision()) != state.rollback_revision()) failing_since_.clear();
  ForgetReaped(state, now);
  Origins instances;
  Origins checks;
  std::set<std::string> held;
  for (const consulpb::Registration& record : state.records()) {
    instances[record.id()] = record.origin();
    for (const consulpb::Check& check : record.checks()) checks[check.id()] = check.origin();
    if (checks.contains(consul::HoldCheckId(record.id()))) held.insert(record.id());
  }
  std::map<std::string, const HostChange*> latest;
  for (const HostChange& each : wanted_) {
    if (each.is_instance && !incomplete.contains(each.instance)) latest[each.instance] = &each;
  }
  std::vector<server::HttpRequest> repairs = RepeatRemovals(instances, checks, is_rolled_back);
  std::set<std::string> restored;
  std::set<std::string> lacking;
  for (HostChange& each : wanted_) {
    const bool is_listed = instances.contains(each.instance);
    if (!is_listed && !each.is_instance && incomplete.contains(each.instance)) continue;
    // An operator may end an instance's maintenance mode with `keelctl service drain`.
    const std::string maintenance = consul::MaintenanceCheckId(each.instance);
    if (is_listed && !is_rolled_back && !each.instance.empty() && !held.contains(each.instance) &&
        !checks.contains(maintenance) && each.checks.erase(maintenance) > 0)
      NoteRemoval(
          {.request = OwnRemoval(maintenance, /*is_instance=*/false), .checks = {maintenance}, .removes = true});
    if (!each.is_instance && !is_listed && !restored.contains(each.instance)) each.checks.clear();
    const std::string origin = OriginOf(each);
    std::string missing;
    for (const std::string& check : each.checks) {
      if (!checks.contains(check) ||
          (checks.at(check) != origin && !(check == maintenance && checks.at(check).empty())))
        absl::StrAppend(&missing, absl::BytesToHexString(check), ",");
    }
    const bool is_outdated = is_listed && latest[each.instance] == &each && instances.at(each.instance) != origin;
    const bool is_due = each.is_instance && (!is_listed || is_outdated || restored.contains(each.instance));
    if (missing.empty() && !is_due) continue;
    if (each.is_instance) restored.insert(each.instance);
    repairs.emplace_back(each.request).headers.emplace_back(consul::kRestoreHeader, "," + missing);
    repairs.back().headers.emplace_back(consul::kHoldHeader, "0");
    repairs.back().headers.emplace_back(consul::kOriginHeader, origin);
    lacking.insert(each.instance);
  }
  for (const std::string& id : held) {
    if (lacking.contains(id) || lacking.contains("") || incomplete.contains(id)) continue;
    repairs.push_back(OwnRemoval(consul::HoldCheckId(id), /*is_instance=*/false));
  }
  if (repairs.empty()) rollback_revision_ = state.rollback_revision();
  return repairs;
}

}  // namespace keel::ctl::agent
