#include "server/recipes/reaper.h"

#include <utility>
#include "server/store/undone.h"

namespace keel::server {

Reaper::Reaper(Store* store, Rules rules)
    : rules_(std::move(rules)),
      store_(*store),
      watch_(store, rules_.prefix),
      requests_(store),
      job_("reaper", [this] { return Step(); }, store->scheduler()) {
  job_.Start(absl::Seconds(1));
}

void Reaper::Stop() {
  job_.Stop();
  watch_.Close();
}

absl::Duration Reaper::Step() {
  if (const int64_t rollback = UndoneAt(store_, 0); std::exchange(rollback_revision_, rollback) != rollback)
    watch_.Close();
  const auto changed = watch_.Poll();
  if (!changed.has_value()) {
    suspects_.clear();
    return absl::Seconds(1);
  }
  const absl::Time now = store_.clock().Now();
  for (const std::string& key : *changed) suspects_.insert_or_assign(key.substr(0, key.find('#')), now);
  const CheckedView view = store_.Look(rules_.readable);
  Overlay keys(&view);
  for (auto next = suspects_.begin(); next != suspects_.end() && requests_.available() > 0;) {
    const auto suspect = next++;
    if (suspect->second > now) continue;
    suspect->second = now + OwnRequests::kRepeatAfter;
    if (std::optional<FamilyRequest> request = rules_.due(keys, suspect->first); request.has_value()) {
      requests_.Send(*std::move(request));
    } else if (keys.status().ok()) {
      suspects_.erase(suspect);
    }
  }
  return absl::Milliseconds(100);
}

}  // namespace keel::server
