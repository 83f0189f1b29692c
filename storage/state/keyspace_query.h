#pragma once

// Reads of the keyspace at one revision: the same code for a view of the committed state and for a batch in progress.

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "proto/etcdserver_kv.pb.h"
#include "storage/revision.h"
#include "storage/state/key_index.h"
#include "storage/state/key_interval.h"
#include "storage/state/page_counts.h"
#include "storage/state/read_view.h"
#include "storage/state/record.h"

namespace keel::storage {

// Latest versions by key, and records by change.
class VersionSource {
 public:
  virtual ~VersionSource() = default;

  virtual std::optional<IndexEntry> Latest(std::string_view key) const = 0;
  // As KeyIndex::Read.
  virtual bool ReadEntries(const KeyInterval& interval, std::optional<std::string_view> after, Revision at,
                           size_t entries_max, EntryChunk* chunk) const = 0;
  // As KeyIndex::Count, a bounded part at a time.
  virtual bool Count(const KeyInterval& interval, Revision at, IndexCount* count) const = 0;
  // kNotFound when compacted away.
  virtual absl::StatusOr<Record> Load(ChangeId change, Caching caching) const = 0;
  virtual absl::Status LoadMany(const std::vector<ChangeId>& changes, Caching caching,
                                std::vector<Record>* records) const = 0;
};

// A key's version at a revision; the record only when it had to be read anyway.
struct Version {
  KeyFacts facts;
  std::optional<Record> record;
};

// Borrows its source. `at` is the point shown, `floor` the first revision that can still be read.
class KeyspaceQuery {
 public:
  // `counts` (null: none are remembered) serves revisions from `counts_floor` on, at which every key can be read: it
  // makes a page count keys in front of its own interval.
  KeyspaceQuery(const VersionSource& source, Revision at, Revision floor, PageCounts* counts = nullptr,
                Revision counts_floor = Revision(0))
      : source_(source), at_(at), floor_(floor), counts_(counts), counts_floor_(counts_floor) {}

  // As ReadView::Hiding().
  void Hide(const HiddenPrefixes* hidden) { hidden_ = hidden; }
  const HiddenPrefixes& hidden() const { return *hidden_; }

  absl::StatusOr<RangeTotals> ReadRange(const etcdserverpb::RangeRequest& request, RangeSink* sink) const;
  absl::StatusOr<std::optional<KeyFacts>> Find(std::string_view key) const;
  absl::StatusOr<std::string> Value(std::string_view key) const;
  absl::Status ForEach(std::string_view key, std::string_view range_end,
                       const std::function<bool(std::string_view key, const KeyFacts& facts)>& visit) const;

 private:
  // More than these of one read are not worth a place in the caches.
  static constexpr size_t kCachedRecords = 512;

  // False: the scan ends here.
  using Visit = absl::FunctionRef<bool(std::string_view key, Version version)>;

  class RangeRun;

  // The keys that live at `at`, ascending. `entries_hint`: about how many will be looked at. `caching` is for the first
  // kCachedRecords of the records it needs.
  absl::Status Scan(const KeyInterval& interval, Revision at, size_t entries_hint, Caching caching, Visit visit) const;
  absl::StatusOr<int64_t> Count(const KeyInterval& interval, Revision at) const;
  // The same count, by way of the previous page's where that is known. REQUIRES: the interval holds a key.
  absl::StatusOr<int64_t> CountForPage(const KeyInterval& interval, Revision at) const;
  absl::StatusOr<RangeTotals> Get(const etcdserverpb::RangeRequest& request, Revision at, RangeSink* sink) const;
  // The version of the key at `at`, whose latest one is `latest`.
  absl::StatusOr<std::optional<Version>> VersionAt(const IndexEntry& latest, Revision at, Caching caching) const;

  const VersionSource& source_;
  const Revision at_;
  const Revision floor_;
  PageCounts* const counts_;
  const Revision counts_floor_;
  const HiddenPrefixes* hidden_ = &HiddenPrefixes::None();
};

}  // namespace keel::storage
