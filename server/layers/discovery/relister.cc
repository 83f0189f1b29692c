#include "server/layers/discovery/relister.h"

#include "server/layers/discovery/model/family.h"
#include "server/layers/discovery/model/layout.h"
#include "server/layers/discovery/model/public_records.h"

namespace keel::server::consul {
namespace {

constexpr absl::Duration kRelistInterval = absl::Seconds(1);
constexpr int kInstancesPerStep = 500;

}  // namespace

Relister::Relister(Store* store) : store_(*store) { job_.Start(kRelistInterval); }

absl::Duration Relister::Step() {
  if (!store_.IsLeader()) return kRelistInterval;
  CheckedView view = store_.Look(kInstancesPrefix);
  view.Allow(kPublicPrefix);
  if (next_.empty()) {
    if (view.revision() == checked_ || view.UnchangedSince(kPublicPrefix, PrefixEnd(kPublicPrefix)) <= checked_)
      return kRelistInterval;
    checked_ = view.revision();
  }
  Overlay keys(&view);
  int left = kInstancesPerStep;
  const auto check = [&](std::string_view name) {
    if (IsLeaseKey(name)) return true;
    if (left-- == 0 || requests_.available() == 0) {
      next_ = name;
      return false;
    }
    const auto instance = keys.Load<consulpb::Registration>(kInstancesPrefix + std::string(name));
    if (!instance.has_value() || IsPublished(keys, *instance)) return true;
    // Every change of an instance publishes it, even one that adds no meta data.
    consulpb::Request request;
    request.mutable_add_meta()->set_node(instance->node());
    request.mutable_add_meta()->set_id(instance->id());
    requests_.Send(ToFamilyRequest(request));
    checked_ = {};
    return true;
  };
  keys.ForEach(kInstancesPrefix, check, std::exchange(next_, ""));
  return kRelistInterval;
}

}  // namespace keel::server::consul
