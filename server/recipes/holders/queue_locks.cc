#include "server/recipes/holders/queue_locks.h"

#include <algorithm>
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "records/holder.h"
#include "server/recipes/lock/ownership_queue.h"

namespace keel::server {
namespace {

enum class QueuePart { kOtherKey, kPlain, kReader, kWriter, kSlot, kSlotWaiter };

QueuePart PartOf(std::string_view name, std::string_view key, int64_t lease) {
  if (LockNameOf(key, lease) != name) return QueuePart::kOtherKey;
  const std::string_view rest = key.substr(name.size());
  if (rest.starts_with("/read/")) return QueuePart::kReader;
  if (rest.starts_with("/write/")) return QueuePart::kWriter;
  if (rest.starts_with("/places/")) return QueuePart::kSlot;
  return rest.starts_with("/queue/") ? QueuePart::kSlotWaiter : QueuePart::kPlain;
}

bool IsOfSemaphore(QueuePart part) { return part == QueuePart::kSlot || part == QueuePart::kSlotWaiter; }

// A part of a queue does not show who holds the lock.
bool MaySeeQueue(const LockReading& reading, std::string_view name) {
  return reading.allows(NeedsOfPrefix(Access::kRead, std::string(name) + "/"));
}

// What one walk over the keys of a lock finds out.
struct QueueShape {
  void Add(QueuePart part, int64_t created) {
    has_slots |= IsOfSemaphore(part);
    has_sides |= part == QueuePart::kReader || part == QueuePart::kWriter;
    has_plain |= part == QueuePart::kPlain;
    first = std::min(first, created);
    if (part == QueuePart::kWriter) first_writer = std::min(first_writer, created);
  }

  bool has_slots = false;
  bool has_sides = false;
  bool has_plain = false;
  int64_t first = INT64_MAX;
  int64_t first_writer = INT64_MAX;
};

// Returns whether the value is a candidate's proposal.
bool ShowValue(const std::string& value, api::LockPlace* shown) {
  const std::optional<records::Holder> holder = records::DecodeHolder(value);
  shown->set_note((holder.has_value() ? holder->note : value).substr(0, kLockNoteBytesMax));
  if (!holder.has_value()) return !value.empty();
  std::string who = holder->user.empty() ? holder->host : holder->user + "@" + holder->host;
  if (!holder->program.empty()) absl::StrAppend(&who, " ", holder->program, "[", holder->pid, "]");
  shown->set_who(who.substr(0, kLockNoteBytesMax));
  return false;
}

const char* RoleOf(QueuePart part, const std::string& kind) {
  if (part == QueuePart::kOtherKey) return "other key";
  if (part == QueuePart::kReader) return "reader";
  if (part == QueuePart::kWriter) return "writer";
  return kind == "election" ? "leader" : "holder";
}

}  // namespace

std::optional<std::string_view> LockNameOf(std::string_view key, int64_t lease) {
  const size_t slash = key.rfind('/');
  if (slash == std::string_view::npos || lease == 0) return std::nullopt;
  const std::string_view folder = key.substr(0, slash);
  const std::string_view last = key.substr(slash + 1);
  // Accepts the lease id, alone or with a suffix such as "-2". A session that queues more than once adds the suffix.
  const std::string own = OwnershipKey("", lease);
  // A semaphore's waiter has the time in nanoseconds as its suffix.
  if (folder.ends_with("/queue") && last.starts_with(own + "-") && last.size() > own.size() + 16) {
    return folder.substr(0, folder.rfind('/'));
  }
  if (last == own || last.starts_with(own + "-")) return folder;
  if (last.empty() || last.find_first_not_of("0123456789") != std::string_view::npos) return std::nullopt;
  for (const std::string_view part : {"/read", "/write", "/places", "/queue"}) {
    if (folder.ends_with(part)) return folder.substr(0, folder.size() - part.size());
  }
  return std::nullopt;
}

absl::Status QueueLocks::ForEachName(const LockReading& reading, VisitName visit) const {
  for (const storage::LeaseRecord& lease : state_.Leases()) {
    for (const std::string& key : state_.LeaseKeys(lease.id)) {
      const std::optional<std::string_view> name = LockNameOf(key, lease.id.value());
      if (name.has_value() && MaySeeQueue(reading, *name)) visit(*name);
    }
  }
  return absl::OkStatus();
}

absl::Status QueueLocks::Find(const LockReading& reading, const std::string& name, FoundLock* lock) const {
  if (!MaySeeQueue(reading, name)) return absl::OkStatus();
  const std::string prefix = name + "/";
  QueueShape shape;
  KEEL_RETURN_IF_ERROR(
      reading.keys.ForEach(prefix, PrefixEnd(prefix), [&](std::string_view key, const storage::KeyFacts& facts) {
        shape.Add(PartOf(name, key, facts.lease.value()), facts.create.value());
        return true;
      }));
  KEEL_ASSIGN_OR_RETURN(const std::optional<storage::KeyFacts> limit, reading.keys.Find(prefix + "limit"));
  const bool is_semaphore = shape.has_slots && limit.has_value();
  if (!is_semaphore && !shape.has_sides && !shape.has_plain) return absl::OkStatus();
  lock->kind = is_semaphore ? "semaphore" : shape.has_sides ? "read-write lock" : "lock";

  KEEL_RETURN_IF_ERROR(
      reading.keys.ForEach(prefix, PrefixEnd(prefix), [&](std::string_view key, const storage::KeyFacts& facts) {
        const QueuePart part = PartOf(name, key, facts.lease.value());
        const int64_t created = facts.create.value();
        if (!is_semaphore) {
          // Unrelated keys count too, because a waiter is blocked by every older key with the prefix.
          lock->Add(key, facts, created <= (part == QueuePart::kReader ? shape.first_writer : shape.first), created);
        } else if (IsOfSemaphore(part)) {
          lock->Add(key, facts, part == QueuePart::kSlot, created);
        }
        return true;
      }));

  for (auto& [position, place] : lock->places) {
    api::LockPlace& shown = place.shown;
    const QueuePart part = PartOf(name, place.stored_key, shown.lease());
    KEEL_ASSIGN_OR_RETURN(const std::string value, reading.keys.Value(place.stored_key));
    if (ShowValue(value, &shown) && part == QueuePart::kPlain && lock->kind == "lock") lock->kind = "election";
    shown.set_role(RoleOf(part, lock->kind));
    shown.set_key(place.stored_key);
    shown.set_token(shown.created());
    if (shown.lease() != 0) shown.set_session(OwnershipKey("", shown.lease()));
    if (!is_semaphore) place.rivals = part == QueuePart::kReader ? prefix + "write/" : prefix;
  }
  return absl::OkStatus();
}

absl::Status QueueLocks::ForEachKeyOfSession(const LockReading& reading, const FoundPlace& place,
                                             VisitName visit) const {
  for (const std::string& key : state_.LeaseKeys(storage::LeaseId(place.shown.lease())))
    visit(reading.allows(NeedsOfKey(Access::kRead, key)) ? key : "");
  return absl::OkStatus();
}

}  // namespace keel::server
