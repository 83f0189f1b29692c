#include "tools/keelctl/mirror.h"

#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "absl/time/clock.h"
#include "base/sha256.h"
#include "base/status_macros.h"
#include "base/string_view.h"
#include "client/src/retry_policy.h"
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

// Private records do not count, because a watch does not show them.
uint64_t PairDigest(const KeyValue& kv) {
  if (!server::ObjectModel().PrivatePrefixOf(kv.key).empty()) return 0;
  Sha256 hash;
  hash.Update(absl::StrCat(kv.mod_revision, " ", kv.key.size(), " ", kv.key));
  hash.Update(kv.value);
  uint64_t digest = 0;
  for (const char byte : hash.Finish().substr(0, sizeof digest)) digest = digest << 8 | static_cast<uint8_t>(byte);
  return digest;
}

// Returns nullopt if a compaction has taken the earlier pair.
std::optional<uint64_t> DigestAfter(const Event& event, uint64_t digest) {
  const bool deletes = event.type == Event::Type::kDelete;
  if (!deletes) digest += PairDigest(event.kv);
  if (event.prev_kv.has_value()) return digest - PairDigest(*event.prev_kv);
  return !deletes && event.kv.version == 1 ? std::optional(digest) : std::nullopt;
}

absl::Status SourceIsBehind(int64_t position, int64_t revision) {
  return absl::FailedPreconditionError(absl::StrCat("the copy has reached revision ", position, ", but the source only ",
                                                    revision, ": it was restored, or is another one. ", kCopyAgain));
}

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
  bool owes_digest = stores_digest_ && digest_.has_value() && position > 0;
  do {
    Txn txn;
    for (size_t bytes = 0; next < ops.size() && txn.then_ops().size() < room; txn.Then(std::move(ops[next++]))) {
      bytes += SizeOf(ops[next]);
      if (bytes > bytes_max && !txn.then_ops().empty()) break;
    }
    if (remembers && next == ops.size() && position > 0) txn.Then(Put(options_.position_key, absl::StrCat(position)));
    if (next == ops.size() && txn.then_ops().size() < options_.txn_ops_max && std::exchange(owes_digest, false))
      txn.Then(Put(digest_key(), absl::StrCat(DigestLabel(position), *digest_)));
    if (txn.then_ops().empty()) return absl::OkStatus();
    // A second execution of the same puts and deletes changes nothing but revisions.
    auto done = destination_.kv().Commit(txn, {.timeout = kCommitTimeout, .repeat = Repeat::kAlways});
    if (!done.ok()) return At("destination", done.status());
  } while (next < ops.size() || owes_digest);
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
  if (position > now->header.revision) return SourceIsBehind(position, now->header.revision);
  return position;
}

absl::StatusOr<int64_t> Mirror::CopyAll() {
  auto counted = source_.kv().Get(options_.prefix, {.prefix = true, .count_only = true});
  if (!counted.ok()) return At("source", counted.status());
  const int64_t revision = counted->header.revision;
  absl::Status failed;
  digest_ = 0;
  auto streamed =
      source_.kv().GetStream(options_.prefix, {.prefix = true, .revision = revision}, [&](std::vector<KeyValue> kvs) {
        std::vector<MirrorObjects::Change> changes;
        for (KeyValue& kv : kvs) {
          *digest_ += PairDigest(kv);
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

std::string Mirror::DigestLabel(int64_t position) const { return absl::StrCat(position, " ", options_.prefix, " "); }

absl::Status Mirror::LoadDigest() {
  if (options_.position_key.empty()) return absl::OkStatus();
  const auto stored = destination_.kv().Get(digest_key());
  Txn probe;  // A server checks the rights of a branch that does not run, too.
  probe.Else(Put(digest_key(), ""));
  absl::Status usable = stored.status();
  usable.Update(destination_.kv().Commit(probe, {.timeout = kCommitTimeout, .repeat = Repeat::kAlways}).status());
  if (absl::IsPermissionDenied(usable)) {
    if (options_.warn)
      options_.warn("without the right to the destination's key " + digest_key() +
                    ", a restore of the source goes unnoticed while the mirror is stopped");
    return absl::OkStatus();
  }
  KEEL_RETURN_IF_ERROR(At("destination", usable));
  stores_digest_ = true;
  if (stored->kvs.empty()) return absl::OkStatus();
  absl::string_view text = stored->kvs.front().value;
  if (uint64_t digest = 0; absl::ConsumePrefix(&text, DigestLabel(position_)) && absl::SimpleAtoi(text, &digest))
    digest_ = digest;
  return absl::OkStatus();
}

absl::StatusOr<bool> Mirror::CheckSource() {
  if (position_ == 0) return false;
  const auto now = source_.kv().Get(options_.prefix, {.prefix = true, .count_only = true});
  if (!now.ok()) return At("source", now.status());
  if (digest_.has_value() && position_ > now->header.revision) return SourceIsBehind(position_, now->header.revision);
  uint64_t digest = 0;
  const auto streamed = source_.kv().GetStream(options_.prefix, {.prefix = true, .revision = position_},
                                               [&digest](const std::vector<KeyValue>& kvs) {
                                                 for (const KeyValue& kv : kvs) digest += PairDigest(kv);
                                                 return absl::OkStatus();
                                               });
  if (absl::IsOutOfRange(streamed.status())) return false;  // A difference stays in the sum until the next check.
  if (!streamed.ok()) return At("source", streamed.status());
  if (!digest_.has_value()) digest_ = digest;
  if (digest_ == digest) return true;
  return absl::FailedPreconditionError(absl::StrCat("the source at revision ", position_,
      " is not what was copied: it was restored, or is another one. ", kCopyAgain));
}

absl::Status Mirror::CopyEvents(const std::vector<Event>& events) {
  // All events of a revision come in one response; each revision is one transaction there.
  size_t next = 0;
  while (next < events.size()) {
    const int64_t revision = events[next].kv.mod_revision;
    std::vector<MirrorObjects::Change> changes;
    for (; next < events.size() && events[next].kv.mod_revision == revision; ++next) {
      const Event& event = events[next];
      if (digest_.has_value()) {
        digest_ = DigestAfter(event, *digest_);
        if (!digest_.has_value() && options_.warn)
          options_.warn(absl::StrCat("the source has compacted its history, so a restore before revision ", revision,
                                     " would go unnoticed"));
      }
      const std::string key = DestinationKey(event.kv.key);
      if (!IsOurs(key)) changes.push_back({event.kv, key, event.type == Event::Type::kDelete});
    }
    const int64_t keys = static_cast<int64_t>(changes.size());
    KEEL_ASSIGN_OR_RETURN(std::vector<Op> ops, objects_.Take(changes, revision));
    KEEL_RETURN_IF_ERROR(Commit(std::move(ops), revision));
    position_ = revision;
    copied_(keys, 0);
  }
  return absl::OkStatus();
}

absl::Status Mirror::Follow(const std::function<bool()>& interrupted) {
  auto watcher = source_.Watch(options_.prefix, {.prefix = true,
                                                 .start_revision = position_ + 1,
                                                 .prev_kv = true,
                                                 .progress_notify = true,
                                                 .created_notify = true});
  bool has_begun = false;
  bool is_checked = false;
  while (!interrupted()) {
    objects_.LookForPrivateRecords(options_.prefix);
    auto response = watcher->Next(absl::Now() + kMirrorLook);
    if (options_.has_reconnected() && has_begun) return absl::OkStatus();
    if (absl::IsDeadlineExceeded(response.status())) continue;
    has_begun = true;
    if (!response.ok()) {
      return absl::Status(response.status().code(),
                          absl::StrCat("source: ", ErrorText(response.status()),
                                       watcher->compact_revision() > 0
                                           ? absl::StrCat(": it has compacted what comes next. ", kCopyAgain)
                                           : ""));
    }
    KEEL_RETURN_IF_ERROR(CopyEvents(response->events));
    // Otherwise a compaction would pass the position of a quiet prefix.
    if (response->is_progress() && response->header.revision > position_) {
      position_ = response->header.revision;
      KEEL_RETURN_IF_ERROR(Commit({}, position_));
    }
    if (is_checked && digest_.has_value()) continue;
    const absl::StatusOr<bool> checked = CheckSource();
    if (!checked.ok() && client::IsWorthAnotherTry(checked.status())) {
      absl::SleepFor(kMirrorLook);
      return absl::OkStatus();
    }
    KEEL_ASSIGN_OR_RETURN(is_checked, checked);
  }
  return absl::CancelledError("interrupted");
}

absl::Status Mirror::Run(const std::function<bool()>& interrupted) {
  KEEL_RETURN_IF_ERROR(objects_.CheckDestination(options_.dest_prefix));
  KEEL_RETURN_IF_ERROR(CheckCopyIsApart());
  objects_.LookForPrivateRecords(options_.prefix);
  const bool has_start = options_.start_revision > 0;
  KEEL_ASSIGN_OR_RETURN(position_, has_start ? options_.start_revision - 1 : StoredPosition());
  KEEL_RETURN_IF_ERROR(LoadDigest());
  if (position_ == 0 && !has_start) {
    KEEL_ASSIGN_OR_RETURN(position_, CopyAll());
  }
  while (true) KEEL_RETURN_IF_ERROR(Follow(interrupted));
}

}  // namespace keel::ctl
