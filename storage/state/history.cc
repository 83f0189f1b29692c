#include "storage/state/history.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/str_cat.h"
#include "base/bytes.h"
#include "base/crc32c.h"
#include "base/errors.h"
#include "base/status_macros.h"
#include "storage/state/record_cursor.h"

namespace keel::storage {
namespace {

// Makes the events of whole revisions of records in order.
class EventGatherer {
 public:
  EventGatherer(Revision last, size_t bytes_max) : last_(last), bytes_max_(bytes_max) {}

  // True: nothing from `change` on is wanted.
  bool IsFull(ChangeId change) const {
    if (change.revision > last_) return true;
    return open_ != nullptr && open_->revision != change.revision && bytes_ + open_->bytes >= bytes_max_;
  }

  absl::Status Add(ChangeId change, bool tombstone, ChangeId previous, SharedBytes kv) {
    if (open_ == nullptr || open_->revision != change.revision) {
      Close();
      open_ = std::make_shared<RevisionEvents>();
      open_->revision = change.revision;
    }
    const std::optional<KeyValueFields> fields = DecodeKeyValue(*kv);
    if (!fields.has_value()) {
      return absl::DataLossError(
          absl::StrCat("state: the record of revision ", change.revision.value(), " is damaged"));
    }
    // What precedes a creation is the tombstone of an earlier life, not a pair that it replaced.
    const bool replaced = tombstone || fields->version > 1;
    open_->events.push_back({.type = tombstone ? Event::Type::kDelete : Event::Type::kPut,
                             .change = change,
                             .key = fields->key,
                             .kv = std::move(kv),
                             .previous = replaced ? previous : ChangeId()});
    open_->bytes += EventBytes(open_->events.back());
    return absl::OkStatus();
  }

  std::vector<RevisionEventsPtr> Take() {
    Close();
    return std::move(revisions_);
  }

 private:
  void Close() {
    if (open_ == nullptr) return;
    bytes_ += open_->bytes;
    revisions_.push_back(std::move(open_));
    open_ = nullptr;
  }

  const Revision last_;
  const size_t bytes_max_;
  std::vector<RevisionEventsPtr> revisions_;
  size_t bytes_ = 0;                      // Of revisions_.
  std::shared_ptr<RevisionEvents> open_;  // The revision being gathered.
};

// A bit for each change, where changes lie close together: it may have to hold most of the history.
class ChangeSet {
 public:
  void Add(ChangeId change) { words_[WordOf(change)] |= BitOf(change); }
  bool Contains(ChangeId change) const {
    const auto word = words_.find(WordOf(change));
    return word != words_.end() && (word->second & BitOf(change)) != 0;
  }

 private:
  using Word = std::pair<int64_t, int32_t>;

  static Word WordOf(ChangeId change) { return {change.revision.value() / 64, change.sub}; }
  static uint64_t BitOf(ChangeId change) { return uint64_t{1} << (change.revision.value() % 64); }

  absl::flat_hash_map<Word, uint64_t> words_;
};

}  // namespace

size_t EventBytes(const Event& event) { return event.key.size() + event.kv.size() + sizeof(Event); }

absl::StatusOr<std::vector<RevisionEventsPtr>> ReadHistory(const Pin& pin, Revision first, Revision last,
                                                           size_t bytes_max) {
  if (first < pin.compact()) return errors::kCompacted();
  last = std::min(last, pin.current());
  EventGatherer gatherer(last, bytes_max);
  ChangeId from{.revision = std::max(first, Revision(1)), .sub = 0};
  if (first > last) return gatherer.Take();
  // What was written last is in memory, and never encoded again.
  constexpr size_t kRecordsUnderOneLock = 256;
  while (const auto recent = pin.generation().cache().Since(from, kRecordsUnderOneLock)) {
    for (const auto& [change, record] : *recent) {
      if (gatherer.IsFull(change)) return gatherer.Take();
      KEEL_RETURN_IF_ERROR(gatherer.Add(change, record.tombstone, record.previous, record.kv));
      from = {.revision = change.revision, .sub = change.sub + 1};
    }
    if (recent->size() < kRecordsUnderOneLock) return gatherer.Take();
  }
  RecordCursor cursor(pin.generation().engine().HistIteratorBelow({.revision = last + 1, .sub = 0}), from);
  for (; cursor.valid() && !gatherer.IsFull(cursor.change()); cursor.Next()) {
    const RecordView& record = cursor.record();
    KEEL_RETURN_IF_ERROR(gatherer.Add(cursor.change(), record.tombstone, record.previous, SharedBytes(record.kv)));
  }
  KEEL_RETURN_IF_ERROR(cursor.status());
  return gatherer.Take();
}

absl::StatusOr<HashResult> HashHistory(const Pin& pin, Revision revision, const std::atomic<bool>& ended) {
  if (revision.value() <= 0) revision = pin.current();
  // Of no key has anything been removed that a compaction of all keys at this revision would leave.
  const Revision compact = pin.compact_revisions().Highest();
  if (revision < compact) return errors::kCompacted();
  if (revision > pin.current()) return errors::kFutureRevision();
  const Engine& engine = pin.generation().engine();

  CompactionProgress progress;
  {
    absl::MutexLock lock(&pin.generation().compaction_mu);
    progress = pin.generation().compaction;
  }
  // Whatever compaction does from here on, both walks see the same records.
  const std::unique_ptr<EngineSnapshot> snapshot = engine.Snapshot();

  // What of the compacted history was replaced by the revision asked for, as far as compaction has not been there.
  // Sub-revisions make the pair unique. Of a revision that it is in the middle of, all: it leaves what its last
  // revision replaced of its own changes.
  ChangeSet replaced;
  RecordCursor ahead(engine.HistIteratorAt(*snapshot), {.revision = progress.next.revision, .sub = 0});
  const auto is_over = [&] { return ended.load(std::memory_order_relaxed); };
  for (; ahead.valid() && ahead.change().revision <= revision && !is_over(); ahead.Next()) {
    const ChangeId previous = ahead.record().previous;
    if (previous.exists() && previous.revision <= compact) replaced.Add(previous);
  }
  KEEL_RETURN_IF_ERROR(ahead.status());

  uint32_t crc = Crc32c("key");
  std::string head;
  RecordCursor cursor(engine.HistIteratorAt(*snapshot), ChangeId());
  for (; cursor.valid() && cursor.change().revision <= revision && !is_over(); cursor.Next()) {
    const ChangeId change = cursor.change();
    const RecordView& record = cursor.record();
    if (change.revision <= compact && (record.tombstone || replaced.Contains(change))) {
      continue;
    }
    head.clear();
    AppendBigEndian64(static_cast<uint64_t>(change.revision.value()), &head);
    head.push_back('_');
    AppendBigEndian64(static_cast<uint64_t>(change.sub), &head);
    if (!record.tombstone) {
      crc = ExtendCrc32c(ExtendCrc32c(crc, head), record.kv);
      continue;
    }
    head.push_back('t');
    const std::optional<KeyValueFields> fields = DecodeKeyValue(record.kv);
    if (!fields.has_value()) {
      return absl::DataLossError(
          absl::StrCat("state: the record of revision ", change.revision.value(), " is damaged"));
    }
    crc = ExtendCrc32c(ExtendCrc32c(crc, head), EncodeKeyValue({.key = fields->key}));
  }
  KEEL_RETURN_IF_ERROR(cursor.status());
  if (is_over()) return errors::kStopped();
  return HashResult{.hash = crc, .hash_revision = revision, .compact_revision = compact};
}

}  // namespace keel::storage
