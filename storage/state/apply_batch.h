#pragma once

// One step of the state machine: the changes of a group of log entries, gathered, then written as ONE atomic RocksDB
// batch together with the applied position, then made visible to readers at once.
//
// Everything here is a pure function of state and entry: no clock, randomness or thread. Errors of a request (unknown
// lease, ...) are results and change nothing; a failed Commit is final.

#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "proto/etcdserver_kv.pb.h"
#include "proto/etcdserver_maintenance.pb.h"
#include "storage/event.h"
#include "storage/revision.h"
#include "storage/state/read_view.h"
#include "storage/state/state_store.h"

namespace keel::api {
class Namespace;
}

namespace keel::storage {

// A put or a delete that is about to be made.
struct KeyWrite {
  KeyInterval keys;
  std::optional<size_t> value_bytes = std::nullopt;  // Of a put; nullopt: a delete.
};

// Whether the earlier changes of an imported key may be missing.
enum class ImportedHistory { kComplete, kCompacted };

// Owned by the apply thread. Reads through it (it is a KeyspaceReader) see the batch's own changes, those of the entry
// in progress included; revision() is the revision before the entry in progress, plus one once that entry has changed
// something. At most one batch exists at a time.
class ApplyBatch final : public KeyspaceReader {
 public:
  class Impl;
  explicit ApplyBatch(std::unique_ptr<Impl> impl);
  ApplyBatch(ApplyBatch&&) noexcept;
  ~ApplyBatch() override;

  // Every entry of the log passes here, no-ops too, in order. All changes between Begin and End share one revision.
  void BeginEntry(AppliedPosition position);
  void EndEntry();

  // Says which keys the next entries will be about, in their order, as far as that is known: they are looked up
  // together, which takes a fraction of the time. No result depends on it. Once, before the first of them; the bytes of
  // the keys must stay until Commit() returns.
  void Expect(std::span<const std::string_view> keys);

  // --- Keys. The errors: kNotFound errors::kLeaseNotFound, kInvalidArgument
  // errors::kKeyNotFound. Checks come before changes, so an error changes nothing.
  absl::Status Put(const etcdserverpb::PutRequest& request, etcdserverpb::PutResponse* response);
  // Fills no prev_kvs: whoever wants them asks Range() before.
  absl::Status DeleteRange(const etcdserverpb::DeleteRangeRequest& request,
                           etcdserverpb::DeleteRangeResponse* response);

  // --- Leases.
  bool LeaseExists(LeaseId id) const;
  std::optional<LeaseRecord> Lease(LeaseId id) const;
  bool LeaseKeysWithin(LeaseId id, const KeySet& keys) const;
  // kFailedPrecondition errors::kLeaseExists. TTL in seconds, already within its limits.
  absl::Status LeaseGrant(LeaseId id, int64_t ttl);
  // Deletes the attached keys, ascending, in the entry's revision. kNotFound errors::kLeaseNotFound.
  absl::Status LeaseRevoke(LeaseId id);
  // No effect when unknown.
  void LeaseCheckpoint(LeaseId id, int64_t remaining_ttl);

  // --- The rest.
  // kOutOfRange with the exact v3 texts: already compacted, or in the future.
  absl::Status Compact(Revision revision);
  // False when it stands, or does not, already. One that a member has raised is a hand's once a hand raises it, too.
  bool RaiseAlarm(uint64_t member_id, etcdserverpb::AlarmType alarm, RaisedBy by = RaisedBy::kMember);
  bool DisarmAlarm(uint64_t member_id, etcdserverpb::AlarmType alarm);

  // --- Users and roles.
  const AuthBook& auth() const;  // Valid until the next EditAuth().
  // `edit` changes nothing when it returns an error.
  absl::Status EditAuth(absl::FunctionRef<absl::Status(AuthBook*)> edit);

  // --- Namespaces. Every change of a key is counted; no change is refused, so CheckLimits() comes first.
  const NamespaceBook& namespaces() const;  // Valid until one is put or removed.
  // Errors as NamespaceBook::Put. None of the keys of a new one is counted yet.
  absl::Status PutNamespace(const api::Namespace& definition);
  // kNotFound. Its history stays compacted as far as it is.
  absl::Status RemoveNamespace(const std::string& prefix);
  // Counts up to `keys_max` further keys that were there before the namespace. No effect when there are none.
  absl::Status CountNamespace(std::string_view prefix, int64_t keys_max);
  // OverLimitError() when `writes`, in this order and taken together, make a namespace grow and leave it over a limit.
  absl::Status CheckLimits(std::span<const KeyWrite> writes) const;
  // Compact() of the namespaces that keep their history for `history_seconds`.
  absl::Status CompactNamespaces(int64_t history_seconds, Revision revision);
  // Compact() of these prefixes, but for the namespaces below them that say how long they keep their history.
  absl::Status CompactPrefixes(std::span<const KeyInterval> prefixes, Revision revision);
  // Compact() of all keys but those of namespaces that say how long they keep their history.
  absl::Status CompactAutomatically(Revision revision);
  // Returns the state to the format that version 0.1 opens. REQUIRES: no namespaces, and users and roles not in use.
  void UseReleasedFormat();

  // --- Copying another store. An entry that imports makes no other change of keys.
  // Appends change `sub` of revision `kv.mod`, which becomes the current one. Version 0 is a deletion. The key's lease
  // need not exist, and Commit() returns no event. Returns kInvalidArgument if the change cannot follow the history.
  // REQUIRES: the change comes after all stored ones. With kCompacted, no record has been compacted here.
  absl::Status Import(int32_t sub, const KeyValueFields& kv, ImportedHistory history);
  // Raises the current revision to `revision` without a change.
  void SkipTo(Revision revision);
  bool HasLeases() const;
  // Sets what StateStore::migration() returns.
  void SetMigration(std::string record);

  // --- Members.
  std::optional<MemberRecord> Member(uint64_t id) const;
  std::vector<MemberRecord> Members() const;  // By id, ascending.
  // No effect when the member is unknown.
  void SetMemberVersion(uint64_t member_id, const VersionRecord& version);
  // Lets `edit` change StateStore::layout().
  void EditLayout(absl::FunctionRef<void(std::string*)> edit);
  // The membership that this entry brings; its index is the entry's. Of `upserts`, which it must hold, the peer URLs
  // count, of new members and new ones of old members, and `learner`: one that is not, but has no vote yet, awaits it.
  // Who is in it no more is removed and its id never returns.
  void SetMembership(StoredMembership membership, const std::vector<MemberRecord>& upserts);
  // What a member says of itself. kNotFound errors::kMemberNotFound. kFailedPrecondition: `directory` is not the
  // one the member keeps its promises in, or an older copy of it; the text says what to do.
  absl::Status SetMemberAttributes(uint64_t member_id, std::string_view name, std::vector<std::string> client_urls,
                                   const DirectoryRecord& directory = {});

  // --- Reads.
  // Makes ReadRange() leave out `hidden` until the next call. No entry's effect may depend on such a read.
  void Hide(const HiddenPrefixes* hidden) { hidden_ = hidden; }
  absl::StatusOr<RangeTotals> ReadRange(const etcdserverpb::RangeRequest& request, RangeSink* sink) const override;
  absl::StatusOr<std::optional<KeyFacts>> Find(std::string_view key) const override;
  absl::StatusOr<std::string> Value(std::string_view key) const override;
  absl::Status ForEach(std::string_view key, std::string_view range_end,
                       const std::function<bool(std::string_view key, const KeyFacts& facts)>& visit) const override;
  Revision revision() const override;
  Revision compact_revision() const;
  CompactRevisions compact_revisions() const;
  // Of all records so far, in bytes: what the batch takes several times over until Commit() returns.
  int64_t stored_bytes() const;
  // While the store flushes, a commit may have to wait for the disk. Differs between members, so no entry's effect may
  // depend on the result.
  bool StoreIsFlushing() const;

  // Writes and publishes; what changed, by revision, for watchers. The batch is spent.
  absl::StatusOr<std::vector<RevisionEventsPtr>> Commit();

 private:
  std::unique_ptr<Impl> impl_;
  const HiddenPrefixes* hidden_ = &HiddenPrefixes::None();
};

}  // namespace keel::storage
