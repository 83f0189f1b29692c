#include "server/layers/discovery/model/sessions.h"

#include <algorithm>
#include <utility>
#include <vector>
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "server/layers/discovery/model/entries.h"
#include "server/layers/discovery/model/layout.h"
#include "server/layers/discovery/model/registrations.h"

namespace keel::server::consul {
namespace {

constexpr uint64_t kNanosPerSecond = 1'000'000'000;
constexpr uint64_t kLockDelayNanosMax = 60 * kNanosPerSecond;
constexpr size_t kSessionBytesMax = 4096;
// These decide where a command stops freeing locks, so they are part of its effect.
constexpr int64_t kLockOverheadBytes = 2048;
constexpr int64_t kKeysPerLock = 4;
// One command ends this many sessions at most, so no more may depend on the checks of one node that can fail.
constexpr int64_t kBindingsMax = 2048;

std::vector<std::string> BoundChecks(const consulpb::Session& session) {
  std::vector<std::string> checks(session.node_checks().begin(), session.node_checks().end());
  checks.insert(checks.end(), session.service_checks().begin(), session.service_checks().end());
  return checks;
}

void FreeLock(const CommandContext& context, const consulpb::Session& session, const std::string& key) {
  Overlay& keys = context.keys;
  keys.Delete(HeldPrefix(session.id()) + key);
  const std::optional<consulpb::Entry> held = ReadEntry(keys, key);
  context.work_left -=
      kLockOverheadBytes + kKeysPerLock * std::ssize(key) + (held.has_value() ? std::ssize(held->value()) : 0);
  if (!held.has_value() || held->session() != session.id()) return;
  if (session.deletes_keys()) {
    DeleteEntry(keys, key);
  } else {
    consulpb::Entry freed = *held;
    freed.clear_session();
    WriteEntry(keys, held, std::move(freed));
  }
  if (const int64_t delay = LockDelaySeconds(session); delay > 0) keys.Put(kDelayPrefix + key, "", delay);
}

// The change of the record makes the leader propose the session's end.
void LeaveExpired(Overlay& keys, consulpb::Session session) {
  session.set_lease_seconds(std::max(session.lease_seconds(), 1u));
  keys.Put(SessionKey(session.id()), session.SerializeAsString());
  keys.DeleteWithLease(LeaseKey(SessionKey(session.id())));
}

void Invalidate(const CommandContext& context, const consulpb::Session& session) {
  Overlay& keys = context.keys;
  // The list ends with the first key that surely exceeds what the command may spend.
  std::vector<std::string> held;
  int64_t bytes_left = context.work_left;
  keys.ForEach(HeldPrefix(session.id()), [&](std::string_view key) {
    held.emplace_back(key);
    return std::exchange(bytes_left, bytes_left - kLockOverheadBytes - std::ssize(key)) > 0;
  });
  for (const std::string& key : held) {
    if (context.work_left <= 0) return LeaveExpired(keys, session);
    FreeLock(context, session, key);
  }
  for (const std::string& check : BoundChecks(session))
    keys.Delete(BoundPrefix(session.node(), check) + Escape(session.id()));
  keys.Delete(SessionKey(session.id()));
  keys.DeleteWithLease(LeaseKey(SessionKey(session.id())));
}

absl::Status CheckBinding(const std::string& node, const std::string& id, const CommandContext& context) {
  const std::optional<consulpb::Registration> owner = OwnerOfCheck(context.keys, node, id);
  const bool is_serf = id == kSerfHealth;
  if (is_serf && (!owner.has_value() || context.version < kAgentRulesVersion)) return absl::OkStatus();
  if (!owner.has_value() || (!is_serf && !context.authorize(NeedsOf(Access::kRead, *owner)).ok())) {
    return absl::FailedPreconditionError(absl::StrCat("Missing check '", id, "' registration"));
  }
  if (context.version >= kBoundedRulesVersion && CountFallibleBindings(context.keys, node) >= kBindingsMax) {
    return absl::ResourceExhaustedError(absl::StrCat(kBindingsMax, " sessions depend on the checks of the node ", node,
                                                     ", which is the most; destroy some, or use a TTL"));
  }
  if (FindCheck(*owner, id)->health() != consulpb::CRITICAL) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat("Check '", id, "' is in critical state"));
}

// Returns false if more than `max` bindings lie below `prefix`.
bool EndBindings(const CommandContext& context, const std::string& prefix, int64_t max) {
  std::vector<std::string> names;
  context.keys.ForEach(prefix, [&](std::string_view name) {
    names.emplace_back(name);
    return std::ssize(names) <= max;
  });
  for (const std::string& name : names) {
    if (const auto session = context.keys.Load<consulpb::Session>(kSessionPrefix + name.substr(name.rfind('/') + 1))) {
      Invalidate(context, *session);
    } else if (context.version >= kBoundedRulesVersion) {
      context.keys.Delete(prefix + name);  // The next command would stop at the same place otherwise.
    }
  }
  return std::ssize(names) <= max;
}

}  // namespace

int64_t LockDelaySeconds(const consulpb::Session& session) {
  // Clients ask for a delay of a millisecond when they want none, because they cannot send zero.
  const uint64_t delay = std::min(session.lock_delay_nanos(), kLockDelayNanosMax);
  return delay < kNanosPerSecond ? 0 : static_cast<int64_t>((delay - 1) / kNanosPerSecond + 1);
}

bool IsExpired(Overlay& keys, const consulpb::Session& session) {
  return session.lease_seconds() > 0 && !keys.Has(LeaseKey(SessionKey(session.id())));
}

absl::Status AuthorizeUse(const consulpb::Session& session, const CommandContext& context) {
  if (!session.user().empty()) return context.authorize({.who = Needs::Who::kNamedUser, .user = session.user()});
  absl::Status allowed = context.authorize({.who = Needs::Who::kAnyUser});
  if (!allowed.ok() || context.unowned_sessions == UnownedSessions::kOpenToAnyUser) return allowed;
  // Everybody passes for root while authentication is off, which saves the walk.
  if (context.authorize({.who = Needs::Who::kRoot}).ok()) return allowed;
  context.keys.ForEach(HeldPrefix(session.id()), [&](std::string_view name) {
    const std::string key = kKvPrefix + std::string(name);
    allowed = context.authorize({.who = Needs::Who::kAnyUser, .keys = {{Access::kWrite, key}}});
    return allowed.ok();
  });
  return allowed;
}

absl::Status CreateSession(consulpb::Session session, const CommandContext& context) {
  Overlay& keys = context.keys;
  const std::string key = SessionKey(session.id());
  if (session.id().empty() || keys.Has(key))
    return absl::FailedPreconditionError("the session's id is in use; try again");
  if (session.ByteSizeLong() > kSessionBytesMax) {
    return absl::InvalidArgumentError(
        absl::StrCat("the session's name and checks take more than ", kSessionBytesMax, " bytes"));
  }
  for (const std::string& check : BoundChecks(session)) {
    KEEL_RETURN_IF_ERROR(CheckBinding(session.node(), check, context));
    keys.Put(BoundPrefix(session.node(), check) + Escape(session.id()), "");
  }
  session.set_user(context.user);
  session.set_index(static_cast<uint64_t>(keys.revision()));
  keys.Put(key, session.SerializeAsString());
  if (session.lease_seconds() > 0) keys.Put(LeaseKey(key), "", session.lease_seconds());
  return absl::OkStatus();
}

absl::Status EndSession(const consulpb::EndSession& request, const CommandContext& context) {
  const auto session = context.keys.Load<consulpb::Session>(SessionKey(request.id()));
  if (!session.has_value()) return absl::OkStatus();
  KEEL_RETURN_IF_ERROR(AuthorizeUse(*session, context));
  if (!request.only_if_expired() || IsExpired(context.keys, *session)) Invalidate(context, *session);
  return absl::OkStatus();
}

void EndBoundSessions(const CommandContext& context, const std::string& prefix) {
  EndBindings(context, prefix, INT64_MAX);
}

bool EndSessionsOfNode(const CommandContext& context, const std::string& node) {
  return EndBindings(context, BoundPrefix(node), context.version >= kBoundedRulesVersion ? kBindingsMax : INT64_MAX);
}

int64_t CountFallibleBindings(Overlay& keys, const std::string& node) {
  const int64_t all = keys.Count(BoundPrefix(node));
  return keys.Has(CheckOwnerKey(node, kSerfHealth)) ? all : all - keys.Count(BoundPrefix(node, kSerfHealth));
}

}  // namespace keel::server::consul
