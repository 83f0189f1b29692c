#include "server/layers/discovery/twin_sweeper.h"

#include <algorithm>
#include "base/log.h"
#include "server/layers/discovery/model/family.h"
#include "server/layers/discovery/model/layout.h"
#include "server/layers/discovery/model/merging.h"

namespace keel::server::consul {
namespace {

constexpr absl::Duration kSweepInterval = absl::Seconds(1);
constexpr int kSweptPerStep = 500;

bool MergesTwins(const storage::MemberRecord& member) {
  return member.version.running >= kAgentRulesVersion && member.version.downgrade_target == 0;
}

}  // namespace

TwinSweeper::TwinSweeper(Store* store) : store_(*store) { job_.Start(kSweepInterval); }

absl::Duration TwinSweeper::Step() {
  if (!store_.IsLeader() || !std::ranges::all_of(store_.facts().members(), MergesTwins)) {
    needs_pass_ = true;
    return kSweepInterval;
  }
  if (next_.empty() && !std::exchange(needs_pass_, false)) return kSweepInterval;
  CheckedView view = store_.Look(kPrivatePrefix);
  view.Allow(kPublicPrefix);
  Overlay keys(&view);
  std::vector<consulpb::Request> due;
  if (next_.empty()) due = NodeMergers(keys);
  int left = kSweptPerStep;
  const auto check = [&](std::string_view name) {
    if (IsLeaseKey(name)) return true;
    if (left-- == 0) {
      next_ = name;
      return false;
    }
    const auto instance = keys.Load<consulpb::Registration>(kInstancesPrefix + std::string(name));
    if (instance.has_value() && IsLeftoverTwin(keys, *instance))
      due.push_back(TwinRemoval(instance->node(), instance->id()));
    return true;
  };
  keys.ForEach(kInstancesPrefix, check, std::exchange(next_, ""));
  needs_pass_ |= !due.empty() || !keys.status().ok();
  due.resize(std::min(due.size(), requests_.available()));
  for (const consulpb::Request& request : due) {
    KEEL_LOG_INFO("merging a record that version 0.3 has stored twice",
                  {{"node", request.remove().node()}, {"id", request.remove().id()}});
    requests_.Send(ToFamilyRequest(request));
  }
  return kSweepInterval;
}

}  // namespace keel::server::consul
