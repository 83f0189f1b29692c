#pragma once

// The changes of a batch before anyone else sees them: an overlay over the committed state, and the engine's
// batch that will make them durable.

#include <atomic>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/container/flat_hash_map.h"
#include "storage/state/apply_batch.h"
#include "storage/state/generation.h"
#include "storage/state/hash_trail.h"
#include "storage/state/keyspace_query.h"

namespace keel::storage {

// What writes add to a namespace; negative when they take away.
struct NamespaceGrowth {
  int64_t bytes = 0;
  int64_t keys = 0;
};

class ApplyBatch::Impl final : public VersionSource {
 public:
  // `busy` is held while the batch lives; `failed` is set for ever by a failed Commit.
  Impl(std::shared_ptr<Generation> generation, std::atomic<bool>* busy, std::atomic<bool>* failed);
  ~Impl() override;

  // --- VersionSource: the committed state with the overlay on top.
  std::optional<IndexEntry> Latest(std::string_view key) const override;
  bool ReadEntries(const KeyInterval& interval, std::optional<std::string_view> after, Revision at, size_t entries_max,
                   EntryChunk* chunk) const override;
  bool Count(const KeyInterval& interval, Revision at, IndexCount* count) const override;
  absl::StatusOr<Record> Load(ChangeId change, Caching caching) const override;
  absl::Status LoadMany(const std::vector<ChangeId>& changes, Caching caching,
                        std::vector<Record>* records) const override;

  void Expect(std::span<const std::string_view> keys);
  void BeginEntry(AppliedPosition position);
  void EndEntry();

  absl::Status Put(const etcdserverpb::PutRequest& request, etcdserverpb::PutResponse* response);
  absl::Status DeleteRange(const etcdserverpb::DeleteRangeRequest& request,
                           etcdserverpb::DeleteRangeResponse* response);

  std::optional<LeaseRecord> Lease(LeaseId id) const;
  bool LeaseKeysWithin(LeaseId id, const KeySet& keys) const;
  absl::Status LeaseGrant(LeaseId id, int64_t ttl);
  absl::Status LeaseRevoke(LeaseId id);
  void LeaseCheckpoint(LeaseId id, int64_t remaining_ttl);

  absl::Status Compact(Revision revision);
  bool RaiseAlarm(const Alarm& alarm, RaisedBy by);
  bool DisarmAlarm(const Alarm& alarm);

  // As of this batch; nullopt: the alarm does not stand.
  std::optional<RaisedBy> AlarmRaisedBy(const Alarm& alarm) const;
  const MemberBook& members() const;
  // To change, and where what that has to write goes.
  MemberBook* EditMembers();
  std::vector<MetaWrite>* member_writes() { return &member_writes_; }

  const AuthBook& auth() const { return edited_auth_ != nullptr ? *edited_auth_ : *committed_auth_; }
  absl::Status EditAuth(absl::FunctionRef<absl::Status(AuthBook*)> edit);

  // --- apply_namespaces.cc
  const NamespaceBook& namespaces() const { return *namespaces_; }
  absl::Status PutNamespace(const api::Namespace& definition);
  absl::Status RemoveNamespace(const std::string& prefix);
  absl::Status CountNamespace(std::string_view prefix, int64_t keys_max);
  absl::Status CheckLimits(std::span<const KeyWrite> writes) const;
  absl::Status CompactNamespaces(int64_t history_seconds, Revision revision);
  absl::Status CompactPrefixes(std::span<const KeyInterval> prefixes, Revision revision);
  absl::Status CompactAutomatically(Revision revision);
  void UseReleasedFormat();
  CompactRevisions compact_revisions() const { return {.store = point_.compact, .ranges = compact_ranges_}; }

  // --- apply_import.cc
  absl::Status Import(int32_t sub, const KeyValueFields& kv, ImportedHistory history);
  void SkipTo(Revision revision);
  bool HasLeases() const;
  void SetMigration(std::string record);

  Revision revision() const { return changes_in_entry_ > 0 ? point_.current + 1 : point_.current; }
  Revision compact_revision() const { return point_.compact; }
  AppliedPosition applied() const { return point_.applied; }
  int64_t stored_bytes() const { return stored_bytes_; }
  bool StoreIsFlushing() const { return generation_->engine().IsFlushing(); }
  KeyspaceQuery Query() const { return KeyspaceQuery(*this, revision(), compact_revision()); }

  absl::StatusOr<std::vector<RevisionEventsPtr>> Commit();

 private:
  struct KeyChange {
    std::string_view key;
    const KeyIndex::Lookup* lookup = nullptr;  // Of expected_, if it was expected.
    IndexEntry entry;
    Lineage lineage;
    LeaseId committed_lease;      // What the key was attached to before the batch.
    bool committed_live = false;  // Whether it was there before the batch.
  };

  using KeysInOrder = absl::btree_map<std::string_view, uint32_t>;

  // What there is to know of a key before it is changed.
  struct Before {
    std::optional<KeyIndex::Latest> latest;
    const KeyIndex::Lookup* lookup = nullptr;
  };

  // Null: this batch has not changed the key.
  const KeyChange* ChangeOf(std::string_view key) const;
  const KeyChange& ChangeAt(KeysInOrder::const_iterator it) const { return changes_[it->second]; }
  const KeysInOrder& InOrder() const;
  Before LookUp(std::string_view key);
  std::optional<KeyIndex::Latest> LatestWithLineage(std::string_view key) const;
  // The lookup of `key` if it is what was expected next, or nearly.
  const KeyIndex::Lookup* TakeExpected(std::string_view key);
  ChangeId NextChange();
  // Records that `key` changed to `entry`; `before` is how it was until now.
  void Change(std::string_view key, const Before& before, IndexEntry entry, Record record);
  // REQUIRES: it is live.
  void Delete(std::string_view key);
  void SetLease(const LeaseRecord& lease);
  // Takes a change into the running hash.
  void Hash(char kind, std::string_view first, std::string_view second = {});
  // Attached keys, ascending, this batch's changes included.
  std::vector<std::string> KeysOf(const LeaseRecord& lease) const;
  // Into what readers see, in steps: until the last one they are shown the point before this batch. `changes`: how many
  // records it made.
  void Publish(size_t changes);

  // --- apply_namespaces.cc
  NamespaceUse UseOf(const Namespace& space) const;
  NamespaceUse& EditUse(const Namespace& space);
  void HashUse(const NamespaceUse& use);
  // Of a live key and its value. `use` is that of its namespace, and covers it.
  absl::StatusOr<int64_t> BytesOf(std::string_view key, const KeyIndex::Latest& latest, const NamespaceUse& use) const;
  // Counts that `record` follows `before`, which may be null.
  void Account(std::string_view key, const KeyIndex::Latest* before, const Record& record);
  // Ascending, until `visit` returns false. REQUIRES: `interval` is not a single key.
  absl::Status ForEachLive(
      const KeyInterval& interval,
      absl::FunctionRef<absl::StatusOr<bool>(std::string_view key, const IndexEntry& entry)> visit) const;
  // Exact, unless it fits the limits: then it may be too high.
  absl::StatusOr<NamespaceGrowth> GrowthOf(const Namespace& space, const NamespaceUse& use,
                                           std::span<const KeyWrite> writes) const;
  absl::Status CompactRanges(std::span<const KeyInterval> ranges, Revision revision);
  void SetCompactRanges(RevisionMap ranges);
  void WriteUses();
  // REQUIRES: the generation's `mu` is held.
  void PublishNamespaces(PublishedState* state);

  const std::shared_ptr<Generation> generation_;
  std::atomic<bool>* const busy_;
  std::atomic<bool>* const failed_;

  StatePoint point_;  // After the entries that have ended; `applied` includes the one in progress.
  bool in_entry_ = false;
  bool began_ = false;  // At least one entry.
  bool spent_ = false;
  int32_t changes_in_entry_ = 0;
  std::vector<HashSample> hashes_;  // At the places that the trail keeps.
  std::shared_ptr<RevisionEvents> entry_events_;

  const std::unique_ptr<EngineBatch> writes_;
  std::vector<RevisionEventsPtr> events_;
  std::vector<RevisionEventsPtr> imported_;  // These events are never published; they only keep their keys alive.
  std::optional<std::string> migration_;     // Set if the batch changes the record.
  // By key, the place in changes_. The keys are bytes of the records, which the events hold until the batch is gone.
  absl::flat_hash_map<std::string_view, uint32_t> keys_;
  std::vector<KeyChange> changes_;
  // The same in order, as far as a range has asked for it. Most batches only put, and to keep them in order would be a
  // tenth of what a put costs.
  mutable KeysInOrder in_order_;
  std::vector<KeyIndex::Lookup> expected_;
  size_t next_expected_ = 0;
  std::vector<std::pair<ChangeId, Record>> records_;  // Ascending.
  int64_t stored_bytes_ = 0;
  // Keys this batch attached, whatever became of them later: their entry says whether they still are.
  absl::flat_hash_map<LeaseId, absl::btree_set<std::string>> attached_;
  bool leases_touched_ = false;                           // By a key that had or has one.
  std::map<LeaseId, std::optional<LeaseRecord>> leases_;  // nullopt: revoked.
  std::optional<MemberBook> members_;                     // Set by the first change.
  std::vector<MetaWrite> member_writes_;
  std::map<Alarm, std::optional<RaisedBy>> alarms_;  // What the batch changes; nullopt: it ends.
  const std::shared_ptr<const AuthBook> committed_auth_ = generation_->auth();
  std::shared_ptr<AuthBook> edited_auth_;  // Set by the first edit.
  std::shared_ptr<const NamespaceBook> namespaces_ = generation_->namespaces();
  bool namespaces_edited_ = false;
  NamespaceUses uses_;       // Those that the batch has touched.
  absl::Status unreadable_;  // The size of a replaced value could not be read: Commit() fails.
  std::shared_ptr<const RevisionMap> compact_ranges_ = generation_->compact_revisions().ranges;
};

}  // namespace keel::storage
