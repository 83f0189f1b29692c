#include "tools/keelctl/mirror.h"

#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/status_macros.h"
#include "base/string_view.h"
#include "tools/keelctl/outcome.h"

namespace keel::ctl {
namespace {

constexpr absl::Duration kMirrorLook = absl::Milliseconds(200);
// Of pairs that need not be copied at once: any server takes 1.5 MiB.
constexpr size_t kCopyBytesMax = 1u << 20;
// Long enough for a destination without a leader to find one.
constexpr absl::Duration kCommitTimeout = absl::Seconds(30);

// Of a lease that is looked up at once.
constexpr absl::Duration kProbeTtl = absl::Seconds(10);

constexpr char kCopyAgain[] =
    "Copy everything again: start without --rev, and delete the key of --resume if there is one. Delete the earlier "
    "copy first, or it keeps the keys that the source no longer has";

absl::Status At(const char* where, const absl::Status& status) {
  return status.ok() ? status : absl::Status(status.code(), absl::StrCat(where, ": ", ErrorText(status)));
}

size_t SizeOf(const Op& op) { return op.put() == nullptr ? 0 : op.put()->key.size() + op.put()->value.size(); }

}  // namespace

Mirror::Mirror(Client& source, Client& destination, MirrorOptions options, Progress copied)
    : source_(source), destination_(destination), options_(std::move(options)), copied_(std::move(copied)), objects_(source, destination, kCommitTimeout, options_.copies_instances, options_.warn) {}

std::string Mirror::DestinationKey(std::string_view key) const {
  return absl::StrCat(options_.dest_prefix, ToAbsl(key.substr(options_.prefix.size())));
}

absl::Status Mirror::Commit(std::vector<Op> ops, int64_t position, size_t bytes_max) {
  const bool remembers = !options_.position_key.empty();
  const size_t room = options_.txn_ops_max - (remembers ? 1 : 0);
  size_t next = 0;
  do {
    Txn txn;
    for (size_t bytes = 0; next < ops.size() && txn.then_ops().size() < room; txn.Then(std::move(ops[next++]))) {
      bytes += SizeOf(ops[next]);
      if (bytes > bytes_max && !txn.then_ops().empty()) break;
    }
    if (remembers && next == ops.size() && position > 0) txn.Then(Put(options_.position_key, absl::StrCat(position)));
    if (txn.then_ops().empty()) return absl::OkStatus();
    // A second execution of the same puts and deletes changes nothing but revisions.
    auto done = destination_.kv().Commit(txn, {.timeout = kCommitTimeout, .repeat = Repeat::kAlways});
    if (!done.ok()) return At("destination", done.status());
  } while (next < ops.size());
  return absl::OkStatus();
}

absl::Status Mirror::CheckCopyIsApart() {
  if (!absl::StartsWith(options_.dest_prefix, options_.prefix)) return absl::OkStatus();
  const auto source = source_.cluster().List({.linearizable = false});
  if (!source.ok()) return At("source", source.status());
  const auto destination = destination_.cluster().List({.linearizable = false});
  if (!destination.ok()) return At("destination", destination.status());
  if (source->header.cluster_id != destination->header.cluster_id) return absl::OkStatus();
  // Clusters that were founded with the same URLs and token have the same id, as all have that were started without
  // flags. A lease is known to one cluster only, and leaves nothing behind.
  const auto lease = destination_.leases().Grant(kProbeTtl);
  if (!lease.ok()) return At("destination", lease.status());
  const auto found = source_.leases().TimeToLive(lease->id);
  (void)destination_.leases().Revoke(lease->id);  // Else it runs out.
  if (!found.ok()) return At("source", found.status());
  if (found->granted_ttl_seconds == 0) return absl::OkStatus();
  return absl::FailedPreconditionError(
      "the destination is the source's own cluster, and the copy would lie in what is copied: it would be copied "
      "again, for ever; name another cluster, or a --dest-prefix outside of --prefix");
}

absl::StatusOr<int64_t> Mirror::StoredPosition() {
  if (options_.position_key.empty()) return 0;
  auto stored = destination_.kv().Get(options_.position_key);
  if (!stored.ok()) return At("destination", stored.status());
  if (stored->kvs.empty()) return 0;
  int64_t position = 0;
  if (!absl::SimpleAtoi(stored->kvs.front().value, &position) || position <= 0) {
    return absl::InvalidArgumentError(absl::StrCat("the destination's ", options_.position_key, " holds '",
                                                   stored->kvs.front().value,
                                                   "', not a revision: delete it to copy "
                                                   "everything again"));
  }
  const auto now = source_.kv().Get(options_.prefix, {.prefix = true, .count_only = true});
  if (!now.ok()) return At("source", now.status());
  if (position > now->header.revision) {
    return absl::FailedPreconditionError(absl::StrCat("the copy has reached revision ", position, ", but the source only ",
                                                      now->header.revision, ": it was restored, or is another one. ", kCopyAgain));
  }
  return position;
}

absl::StatusOr<int64_t> Mirror::CopyAll() {
  auto counted = source_.kv().Get(options_.prefix, {.prefix = true, .count_only = true});
  if (!counted.ok()) return At("source", counted.status());
  const int64_t revision = counted->header.revision;
  absl::Status failed;
  auto streamed =
      source_.kv().GetStream(options_.prefix, {.prefix = true, .revision = revision}, [&](std::vector<KeyValue> kvs) {
        std::vector<MirrorObjects::Change> changes;
        for (KeyValue& kv : kvs) {
          if (std::string key = DestinationKey(kv.key); !IsOurs(key)) changes.push_back({std::move(kv), key});
        }
        absl::StatusOr<std::vector<Op>> ops = objects_.Take(changes, revision);
        failed = ops.ok() ? Commit(*std::move(ops), 0, kCopyBytesMax) : ops.status();
        if (failed.ok()) copied_(static_cast<int64_t>(kvs.size()), counted->count);
        return failed;
      });
  if (!failed.ok()) return failed;
  if (!streamed.ok()) return At("source", streamed.status());
  KEEL_RETURN_IF_ERROR(Commit({}, revision));
  return revision;
}

absl::Status Mirror::Follow(int64_t from_revision, const std::function<bool()>& interrupted) {
  auto watcher = source_.Watch(options_.prefix, {.prefix = true, .start_revision = from_revision});
  while (!interrupted()) {
    objects_.LookForPrivateRecords(options_.prefix);
    auto response = watcher->Next(absl::Now() + kMirrorLook);
    if (absl::IsDeadlineExceeded(response.status())) continue;
    if (!response.ok()) {
      return absl::Status(response.status().code(),
                          absl::StrCat("source: ", ErrorText(response.status()),
                                       watcher->compact_revision() > 0
                                           ? absl::StrCat(": it has compacted what comes next. ", kCopyAgain)
                                           : ""));
    }
    // All events of a revision come in one response; each revision is one transaction there.
    size_t next = 0;
    while (next < response->events.size()) {
      const int64_t revision = response->events[next].kv.mod_revision;
      std::vector<MirrorObjects::Change> changes;
      for (; next < response->events.size() && response->events[next].kv.mod_revision == revision; ++next) {
        const Event& event = response->events[next];
        const std::string key = DestinationKey(event.kv.key);
        if (!IsOurs(key)) changes.push_back({event.kv, key, event.type == Event::Type::kDelete});
      }
      const int64_t keys = static_cast<int64_t>(changes.size());
      KEEL_ASSIGN_OR_RETURN(std::vector<Op> ops, objects_.Take(changes, revision));
      KEEL_RETURN_IF_ERROR(Commit(std::move(ops), revision));
      copied_(keys, 0);
    }
  }
  return absl::CancelledError("interrupted");
}

absl::Status Mirror::Run(const std::function<bool()>& interrupted) {
  KEEL_RETURN_IF_ERROR(objects_.CheckDestination(options_.dest_prefix));
  KEEL_RETURN_IF_ERROR(CheckCopyIsApart());
  objects_.LookForPrivateRecords(options_.prefix);
  if (options_.start_revision > 0) return Follow(options_.start_revision, interrupted);
  KEEL_ASSIGN_OR_RETURN(int64_t position, StoredPosition());
  if (position == 0) {
    KEEL_ASSIGN_OR_RETURN(position, CopyAll());
  }
  return Follow(position + 1, interrupted);
}

}  // namespace keel::ctl
