#include "server/recipes/objects/undo_planner.h"

#include "base/status_macros.h"
#include "server/recipes/holders/queue_locks.h"

namespace keel::server::objects {
namespace {

using api::UndoStep;

constexpr int64_t kFirstPageObjects = 16;
constexpr size_t kWantedPageBytes = 1 << 20;
constexpr size_t kKnownLeasesMax = 100000;

bool IsPlaceInLock(const api::Object& object) {
  return object.tie() == api::Object::FREE && LockNameOf(object.key(), object.lease()).has_value();
}

// Any leased key may be a lock of a client's own making, unless it has existed without a lease.
bool HasNewHolder(const UndoStep& step) {
  const int64_t lease = step.now().lease();
  return lease != 0 && lease != step.past().lease() && (!step.has_past() || step.past().lease() != 0);
}

UndoStep::Verdict Decide(const UndoStep& step, const api::UndoRules& rules) {
  const api::Object& past = step.past();
  const api::Object& now = step.now();
  // An undo must neither take a lock from its holder, nor give it back to one that has released it.
  const bool is_tied = past.tie() == api::Object::CLIENT || now.tie() != api::Object::FREE || IsPlaceInLock(now) ||
                       IsPlaceInLock(past) || HasNewHolder(step);
  if (!step.has_past()) {
    if (!rules.delete_new()) return UndoStep::KEEP_NEW;
    return is_tied ? UndoStep::SKIP_TIED : UndoStep::DELETE;
  }
  if (step.has_now() && now.value() == past.value() && now.details() == past.details() &&
      (now.lease() == past.lease() || step.drops_lease()))
    return UndoStep::SAME;
  if (is_tied || (step.drops_lease() && past.tie() == api::Object::LEASE)) return UndoStep::SKIP_TIED;
  if (step.has_now() && !rules.overwrite()) return UndoStep::KEEP_CHANGED;
  // Without its lease, a lock would stay for ever.
  if (step.drops_lease() && !rules.drop_ended_leases()) return UndoStep::SKIP_LEASED;
  return step.has_now() ? UndoStep::OVERWRITE : UndoStep::RESTORE;
}

}  // namespace

absl::StatusOr<Cursor> Cursor::Open(Lister list, const std::string& prefix, int64_t revision) {
  Cursor cursor;
  cursor.list_ = std::move(list);
  cursor.request_.set_prefix(prefix);
  cursor.request_.set_revision(revision);
  cursor.request_.set_limit(kFirstPageObjects);
  KEEL_RETURN_IF_ERROR(cursor.Fetch());
  cursor.count_ = cursor.page_.count();
  return cursor;
}

absl::Status Cursor::Fetch() {
  KEEL_ASSIGN_OR_RETURN(page_, list_(request_));
  next_ = 0;
  request_.set_revision(page_.revision());
  request_.set_start(page_.next());
  request_.set_limit(static_cast<int64_t>(kWantedPageBytes * page_.objects().size() / (page_.ByteSizeLong() + 1)));
  return absl::OkStatus();
}

absl::StatusOr<const api::Object*> Cursor::Peek() {
  while (next_ == page_.objects_size() && !page_.next().empty()) KEEL_RETURN_IF_ERROR(Fetch());
  return next_ == page_.objects_size() ? nullptr : &page_.objects(next_);
}

absl::Status PlanUndo(Keyspace& keys, const Selection& selection, Cursor past, Cursor now, const api::UndoRules& rules,
                      absl::FunctionRef<absl::Status(const UndoStep&)> visit) {
  std::map<int64_t, bool> is_alive;  // Many keys share a lease.
  while (true) {
    KEEL_ASSIGN_OR_RETURN(const api::Object* const a, past.Peek());
    KEEL_ASSIGN_OR_RETURN(const api::Object* const b, now.Peek());
    if (a == nullptr && b == nullptr) return absl::OkStatus();
    const int order = a == nullptr ? 1 : b == nullptr ? -1 : a->key().compare(b->key());
    UndoStep step;
    if (order <= 0) *step.mutable_past() = past.Take();
    if (order >= 0) *step.mutable_now() = now.Take();
    if (selection.ancestors.contains(step.now().key())) continue;
    if (const int64_t lease = step.past().lease(); lease != 0 && lease != step.now().lease()) {
      if (is_alive.size() == kKnownLeasesMax) is_alive.clear();
      if (!is_alive.contains(lease)) {
        KEEL_ASSIGN_OR_RETURN(is_alive[lease], keys.HasLease(lease));
      }
      step.set_drops_lease(!is_alive[lease]);
    }
    step.set_verdict(Decide(step, rules));
    KEEL_RETURN_IF_ERROR(visit(step));
  }
}

std::optional<api::ObjectChange> ChangeOf(const UndoStep& step) {
  const bool deletes = step.verdict() == UndoStep::DELETE;
  if (!deletes && step.verdict() != UndoStep::RESTORE && step.verdict() != UndoStep::OVERWRITE) return std::nullopt;
  api::ObjectChange change;
  api::Object& object = *change.mutable_object() = deletes ? step.now() : step.past();
  if (deletes) object.clear_value();
  if (step.drops_lease()) object.clear_lease();
  change.set_deletes(deletes);
  change.set_seen_revision(step.now().mod_revision());
  change.set_is_whole(object.lease() == 0 && !(step.past().details().empty() && step.now().details().empty()));
  if (change.is_whole()) change.set_replaced_bytes(std::ssize(step.now().value()));
  return change;
}

}  // namespace keel::server::objects
