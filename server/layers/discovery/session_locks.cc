#include "server/layers/discovery/session_locks.h"

#include "base/status_macros.h"
#include "server/layers/discovery/model/entries.h"
#include "server/layers/discovery/model/layout.h"
#include "server/layers/discovery/model/sessions.h"

namespace keel::server::consul {
namespace {

bool MayReadLock(const LockReading& reading, std::string_view name) {
  return reading.allows(NeedsOfKey(Access::kRead, kKvPrefix + std::string(name)));
}

class SessionLockSource final : public LockSource {
 public:
  std::string protocol() const override { return "consul"; }

  absl::Status ForEachName(const LockReading& reading, VisitName visit) const override {
    Overlay keys(&reading.keys);
    keys.ForEach(kHeldPrefix, [&](std::string_view rest) {
      if (const std::string_view name = rest.substr(rest.find('/') + 1); MayReadLock(reading, name)) visit(name);
      return true;
    });
    return keys.status();
  }

  absl::Status Find(const LockReading& reading, const std::string& name, FoundLock* lock) const override {
    if (!MayReadLock(reading, name)) return absl::OkStatus();
    Overlay keys(&reading.keys);
    const consulpb::Entry entry = ReadEntry(keys, name).value_or(consulpb::Entry());
    const auto session = keys.Load<consulpb::Session>(SessionKey(entry.session()));
    const std::string held_key = HeldPrefix(entry.session()) + name;
    KEEL_ASSIGN_OR_RETURN(const std::optional<storage::KeyFacts> held, reading.keys.Find(held_key));
    if (!session.has_value() || !held.has_value()) return keys.status();
    lock->kind = entry.flags() == kSemaphoreFlags ? "semaphore contender" : "lock";
    lock->has_queue = false;
    lock->Add(held_key, *held, /*holds=*/true, /*rank=*/0);
    FoundPlace& place = lock->places.begin()->second;
    place.owner = session->user();
    api::LockPlace& shown = place.shown;
    shown.set_role("holder");
    shown.set_key(name);
    shown.set_token(shown.created());  // This was the key's ModifyIndex when it was acquired.
    shown.set_session(session->id());
    shown.set_lease(keys.Get(LeaseKey(SessionKey(session->id()))).value_or(Overlay::Stored()).lease);
    shown.set_breaking(IsExpired(keys, *session));
    // Each contender of a semaphore has its own key, so no delay holds the next one back.
    if (entry.flags() != kSemaphoreFlags) shown.set_lock_delay(LockDelaySeconds(*session));
    shown.set_note(entry.value().substr(0, kLockNoteBytesMax));
    // Consul's API shows a session only to its user too.
    if (reading.allows({.who = Needs::Who::kNamedUser, .user = session->user()}))
      shown.set_who(session->name() + (session->name().empty() ? "node " : " on node ") + session->node());
    return keys.status();
  }

  absl::Status ForEachKeyOfSession(const LockReading& reading, const FoundPlace& place,
                                   VisitName visit) const override {
    Overlay keys(&reading.keys);
    keys.ForEach(HeldPrefix(place.shown.session()), [&](std::string_view name) {
      visit(MayReadLock(reading, name) ? name : "");
      return true;
    });
    return keys.status();
  }
};

}  // namespace

const LockSource& SessionLocks() {
  static const SessionLockSource source;
  return source;
}

}  // namespace keel::server::consul
