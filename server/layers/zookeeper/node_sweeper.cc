#include "server/layers/zookeeper/node_sweeper.h"

#include "absl/time/clock.h"
#include "server/layers/zookeeper/model/family.h"
#include "server/layers/zookeeper/model/tree.h"

namespace keel::server {

NodeSweeper::NodeSweeper(Store* store, absl::Duration interval) : store_(*store), interval_(interval) {
  job_.Start(interval);
}

absl::Duration NodeSweeper::Step() {
  constexpr size_t kKeyBytesAtOnce = 32 << 10;
  if (!store_.IsLeader() || requests_.available() == 0) return interval_;
  const CheckedView view = store_.Look(zookeeper::kTreePrefix);
  const std::string prefix = zookeeper::kPerishablePrefix;
  zookeeper::Sweep sweep{absl::ToUnixMillis(absl::Now())};
  size_t bytes = 0;
  const auto take = [&](std::string_view key, const storage::KeyFacts&) {
    (bytes < kKeyBytesAtOnce ? sweep.paths.emplace_back() : next_path_) = key.substr(prefix.size());
    bytes += key.size();
    return next_path_.empty();
  };
  if (!view.ForEach(prefix + std::exchange(next_path_, ""), PrefixEnd(prefix), take).ok()) return interval_;
  Overlay keys(&view);
  std::erase_if(sweep.paths, [&](const std::string& path) {
    const std::optional<zookeeper::NodeFacts> facts = zookeeper::LoadNode(keys, path);
    return !facts.has_value() || !facts->HasPerished(sweep.now_millis);
  });
  if (!sweep.paths.empty()) requests_.Send(zookeeper::ToFamilyRequest(sweep));
  return next_path_.empty() ? interval_ : absl::Milliseconds(20);
}

}  // namespace keel::server
