#include "tools/keelctl/migrate/mirror_objects.h"

#include "absl/strings/str_cat.h"
#include "base/clock.h"
#include "base/status_macros.h"
#include "client/src/retry_policy.h"
#include "server/recipes/holders/queue_locks.h"
#include "server/recipes/objects/change_writer.h"
#include "tools/keelctl/event_line.h"
#include "tools/keelctl/interrupt.h"
#include "tools/keelctl/outcome.h"

namespace keel::ctl {
namespace {

constexpr absl::Duration kPrivateLookInterval = absl::Seconds(5);
constexpr absl::Duration kSourceRetryPause = absl::Milliseconds(200);
constexpr char kDetailsAreLost[] = "the flags of keys that the destination can take only as plain keys";

std::string PrivateRecordsText(const std::string& prefix) { return "the private records below " + prefix; }

}  // namespace

MirrorObjects::MirrorObjects(Client& source, Client& destination, absl::Duration timeout, bool copies_instances,
                             Warn warn)
    : source_(source),
      hasty_source_(source, {.timeout = absl::Seconds(1)}),
      destination_(destination, {.timeout = timeout}),
      copies_instances_(copies_instances),
      warn_(std::move(warn)) {}

absl::Status MirrorObjects::CheckDestination(const std::string& prefix) const {
  const std::string within = model_.PrivatePrefixOf(prefix);
  if (within.empty()) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "a mirror cannot copy ", PrivateRecordsText(within),
      ", because they depend on the source's sessions and revisions; restore a backup, or add an observer"));
}

void MirrorObjects::WarnOnce(const std::string& kind, const std::string& key) {
  if (warned_.insert(kind).second && warn_)
    warn_(absl::StrCat("the mirror leaves out ", kind, key.empty() ? "" : ", such as " + Shown(key)));
}

void MirrorObjects::LookForPrivateRecords(const std::string& prefix) {
  if (Clock::Real().Now() < next_look_) return;
  for (const std::string& each : model_.PrivatePrefixesBelow(prefix)) {
    if (each == prefix || warned_.contains(PrivateRecordsText(each))) continue;
    const auto found = hasty_source_.Read(objects::Span::OfPrefix(each), 0, 1);
    if (!found.ok()) break;  // The next look tries again.
    if (found->count > 0) WarnOnce(PrivateRecordsText(each), "");
  }
  next_look_ = Clock::Real().Now() + kPrivateLookInterval;
}

bool MirrorObjects::IsLeftOut(const Change& change) {
  if (const std::string within = model_.PrivatePrefixOf(change.key); !within.empty()) {
    WarnOnce(PrivateRecordsText(within), "");
    return true;
  }
  const KeyValue& kv = change.source;
  if (change.deletes) return false;
  const bool is_instance = model_.TieOf({.key = kv.key, .value = kv.value, .lease = kv.lease}) != api::Object::FREE;
  if (!is_instance && server::LockNameOf(kv.key, kv.lease).has_value())
    WarnOnce("the leases of locks, so once it has stopped you must delete their copies", kv.key);
  if (!is_instance || copies_instances_) return false;
  WarnOnce("the keys of registered instances, whose copies would never expire (see --copy-instances)", kv.key);
  return true;
}

absl::StatusOr<api::ObjectListResponse> MirrorObjects::ListAtSource(api::ObjectListRequest request) {
  while (true) {
    absl::StatusOr<api::ObjectListResponse> page = source_.lister()(request);
    if (absl::IsUnimplemented(page.status())) {
      page = model_.List(source_, request);
      if (absl::IsPermissionDenied(page.status())) {
        WarnOnce("the flags of keys whose private records the user may not read", request.keys(0));
        return api::ObjectListResponse();
      }
    }
    if (absl::IsOutOfRange(page.status()) && request.revision() != 0) {
      request.clear_revision();  // If the present details differ, the change that made them is still to come.
    } else if (page.ok() || !client::IsWorthAnotherTry(page.status()) || Interrupt::Wait(kSourceRetryPause)) {
      return page;
    }
  }
}

absl::StatusOr<MirrorObjects::ByKey> MirrorObjects::Detailed(const objects::Lister& list,
                                                             const std::vector<std::string>& keys, int64_t revision) {
  ByKey detailed;
  for (size_t next = 0; next < keys.size();) {
    api::ObjectListRequest request;
    request.set_revision(revision);
    while (next < keys.size() && request.keys_size() < objects::kObjectsPerRequestMax) request.add_keys(keys[next++]);
    KEEL_ASSIGN_OR_RETURN(const api::ObjectListResponse page, list(request));
    for (const api::Object& object : page.objects()) {
      if (!object.details().empty()) detailed[object.key()] = object;
    }
  }
  return detailed;
}

absl::StatusOr<bool> MirrorObjects::WriteWhole(const std::vector<const Change*>& changes, const ByKey& detailed) {
  if (detailed.empty()) {
    // A plain put would keep the details that the copy has.
    std::vector<std::string> keys(changes.size());
    std::ranges::transform(changes, keys.begin(), &Change::key);
    const absl::StatusOr<ByKey> copies = Detailed(destination_.lister(), keys, 0);
    if (copies.ok() ? copies->empty() : absl::IsUnimplemented(copies.status())) return false;
  }
  objects::ChangeWriter writer(&destination_, destination_.lister(), destination_.writer(),
                               [](const api::Object&, bool) {});
  for (const Change* const change : changes) {
    api::ObjectChange whole;
    if (const auto found = detailed.find(change->source.key); found != detailed.end())
      *whole.mutable_object() = found->second;
    whole.mutable_object()->set_key(change->key);
    whole.mutable_object()->set_value(change->source.value);
    whole.set_deletes(change->deletes);
    whole.set_seen_revision(objects::kAnyRevision);
    whole.set_is_whole(true);
    KEEL_RETURN_IF_ERROR(writer.Add(std::move(whole)));
  }
  KEEL_RETURN_IF_ERROR(writer.Flush());
  if (writer.conflicts() > 0) return absl::AbortedError(Shown(writer.failed().key()) + " was refused");
  return true;
}

absl::StatusOr<std::vector<Op>> MirrorObjects::Take(const std::vector<Change>& changes, int64_t revision) {
  const auto at = [](const char* where, const absl::Status& status) {
    return absl::Status(status.code(), absl::StrCat(where, ": ", ErrorText(status)));
  };
  std::vector<const Change*> plain;
  std::vector<const Change*> owned;
  std::vector<std::string> asked;
  for (const Change& change : changes) {
    if (IsLeftOut(change)) continue;
    plain.push_back(&change);
    const server::LayerObjects* const owner = model_.OwnerOf(change.source.key);
    if (owner == nullptr || !model_.PrivatePrefixOf(change.source.key).empty()) continue;
    if (!change.deletes) asked.push_back(change.source.key);
    if (owner == model_.OwnerOf(change.key)) owned.push_back(&change);
  }
  const absl::StatusOr<ByKey> detailed = Detailed(std::bind_front(&MirrorObjects::ListAtSource, this), asked, revision);
  if (!detailed.ok()) return at("source", detailed.status());
  const absl::StatusOr<bool> is_written = WriteWhole(owned, *detailed);
  if (!is_written.ok() && !absl::IsUnimplemented(is_written.status())) return at("destination", is_written.status());
  std::vector<Op> ops;
  for (const Change* const change : plain) {
    if (is_written.value_or(false) && std::ranges::binary_search(owned, change)) continue;
    if (detailed->contains(change->source.key)) WarnOnce(kDetailsAreLost, change->source.key);
    ops.push_back(change->deletes ? Op(Delete(change->key)) : Op(Put(change->key, change->source.value)));
  }
  return ops;
}

}  // namespace keel::ctl
