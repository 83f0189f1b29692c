#include "server/recipes/leader_watch.h"

namespace keel::server {

std::optional<std::set<std::string>> LeaderWatch::Poll() {
  if (!watches_.has_value() && store_.IsLeader()) Open();
  if (watches_.has_value()) watches_->Poll();
  if (std::exchange(has_gap_, false) || !store_.IsLeader()) Close();
  std::set<std::string> changed = std::exchange(changed_, {});
  if (!watches_.has_value()) return std::nullopt;
  return changed;
}

void LeaderWatch::Open() {
  const CheckedView view = store_.Look(prefix_);
  const absl::Status read = view.ForEach(prefix_, PrefixEnd(prefix_), [this](std::string_view key, const auto&) {
    changed_.emplace(key);
    return true;
  });
  if (!read.ok() || changed_.empty()) return;
  watches_.emplace(&store_, [] {});
  watches_->Add({prefix_, PrefixEnd(prefix_), view.revision() + 1},
                [this](const etcdserverpb::WatchResponse& response) {
                  has_gap_ |= response.canceled();
                  for (const mvccpb::Event& event : response.events()) changed_.insert(event.kv().key());
                });
}

}  // namespace keel::server
