#include "server/recipes/session_reaper.h"

#include "server/layers/discovery/model/family.h"
#include "server/layers/discovery/model/layout.h"
#include "server/layers/discovery/model/sessions.h"
#include "server/layers/zookeeper/model/family.h"

namespace keel::server {
namespace {

std::optional<FamilyRequest> EndConsulSessionIfExpired(Overlay& keys, const std::string& key) {
  const auto session = keys.Load<consulpb::Session>(key);
  if (!session.has_value() || consul::SessionKey(session->id()) != key || !consul::IsExpired(keys, *session))
    return std::nullopt;
  consulpb::Request request;
  request.mutable_end_session()->set_id(session->id());
  request.mutable_end_session()->set_only_if_expired(true);
  return consul::ToFamilyRequest(request);
}

}  // namespace

SessionReaper::SessionReaper(Store* store, Protocol protocol)
    : protocol_(protocol),
      clock_(store->clock()),
      watch_(store, protocol == Protocol::kConsul ? consul::kSessionPrefix : zookeeper::kSessionPrefix),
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
  // Both protocols name the key on a session's lease in the same way.
  for (const std::string& key : *changed) suspects_.insert_or_assign(std::string(consul::RecordKeyOf(key)), now);
  const storage::ReadView view = watch_.state().View();
  Overlay keys(&view);
  const auto end_if_expired = protocol_ == Protocol::kConsul ? EndConsulSessionIfExpired : zookeeper::EndIfExpired;
  for (auto next = suspects_.begin(); next != suspects_.end() && requests_.available() > 0;) {
    const auto suspect = next++;
    if (suspect->second > now) continue;
    suspect->second = now + OwnRequests::kRepeatAfter;
    if (std::optional<FamilyRequest> request = end_if_expired(keys, suspect->first); request.has_value()) {
      requests_.Send(*std::move(request));
    } else if (keys.status().ok()) {
      suspects_.erase(suspect);
    }
  }
  return absl::Milliseconds(100);
}

}  // namespace keel::server
