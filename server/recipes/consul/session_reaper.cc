#include "server/recipes/consul/session_reaper.h"

#include "server/store/consul/layout.h"
#include "server/store/consul/sessions.h"

namespace keel::server::consul {

SessionReaper::SessionReaper(Store* store)
    : clock_(store->clock()),
      watch_(store, kSessionPrefix),
      requests_(store),
      job_(
          "sessions", [this] { return Step(); }, store->scheduler()) {
  job_.Start(absl::Seconds(1));
}

void SessionReaper::Stop() {
  job_.Stop();
  watch_.Close();
}

absl::Duration SessionReaper::Step() {
  const auto changed = watch_.Poll();
  if (!changed.has_value()) {
    suspects_.clear();
    return absl::Seconds(1);
  }
  const absl::Time now = clock_.Now();
  for (const std::string& key : *changed) suspects_.emplace(RecordKeyOf(key), now);
  const storage::ReadView view = watch_.state().View();
  Overlay keys(&view);
  for (auto next = suspects_.begin(); next != suspects_.end() && requests_.available() > 0;) {
    const auto suspect = next++;
    if (suspect->second > now) continue;
    suspect->second = now + OwnRequests::kRepeatAfter;
    const auto session = keys.Load<consulpb::Session>(suspect->first);
    if (session.has_value() && SessionKey(session->id()) == suspect->first && IsExpired(keys, *session)) {
      consulpb::Request request;
      request.mutable_end_session()->set_id(session->id());
      request.mutable_end_session()->set_only_if_expired(true);
      requests_.Send(request);
    } else if (keys.status().ok()) {
      suspects_.erase(suspect);
    }
  }
  return absl::Milliseconds(100);
}

}  // namespace keel::server::consul
