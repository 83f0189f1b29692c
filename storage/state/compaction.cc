#include "storage/state/compaction.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "base/status_macros.h"
#include "storage/state/record_check.h"
#include "storage/state/record_cursor.h"

namespace keel::storage {
namespace {

// How long a slice that is held up by a view waits for it: bounds what a caller that loops can spin.
constexpr absl::Duration kViewWait = absl::Milliseconds(10);
// Index entries removed under one lock.
constexpr size_t kEraseAtOnce = 512;
// A record of a key outside the ranges that are compacted is only read, and counts for this share of one.
constexpr int64_t kSkippedPerRecord = 8;

struct DeadKey {
  std::string key;
  ChangeId tombstone;
};

// What one slice removes, in one write.
class SliceRemovals {
 public:
  // `finished`: as in CompactionProgress, before the slice.
  SliceRemovals(Generation* generation, Revision finished)
      : generation_(*generation), finished_(finished), batch_(generation->engine().NewBatch()) {}

  // Removes what the record at `cursor`, whose pair is `fields`, makes unreadable from `floor` on.
  void Add(const RecordCursor& cursor, const KeyValueFields& fields, Revision floor) {
    const ChangeId change = cursor.change();
    const RecordView& record = cursor.record();
    // What precedes a creation is a tombstone, which goes by itself. A record of the last floor may have been looked at
    // before; what it replaced below that floor is gone then, and must not be counted twice.
    const bool replaced_pair = record.previous.exists() && (record.tombstone || fields.version > 1);
    if (replaced_pair && record.previous.revision < floor &&
        (change.revision != finished_ || record.previous.revision == finished_)) {
      Remove(record.previous, record.previous_bytes);
    }
    if (record.tombstone && change.revision < floor) {
      Remove(change, cursor.stored_bytes());
      if (generation_.index_checkpoint().NeedsNote(change, record)) {
        batch_->PutMeta(GoneKey(fields.key), EncodeChange(change));
      }
      dead_keys_.push_back({.key = std::string(fields.key), .tombstone = change});
    }
  }

  // With how far compaction has come by that.
  absl::Status Commit(CompactionProgress progress, RevisionMap ranges_removed, RemovedHistory* removed) {
    generation_.sweep().AddMarked(marked_bytes_, batch_.get());
    progress.freed_bytes += freed_bytes_;
    batch_->PutMeta(kCompactionKey, EncodeCompaction(progress));
    if (!ranges_removed.empty()) {
      ranges_removed.ForgetUpTo(progress.finished);
      if (ranges_removed.empty()) {
        batch_->DeleteMeta(kRangesRemovedKey);
      } else {
        batch_->PutMeta(kRangesRemovedKey, ranges_removed.Encode());
      }
    }
    KEEL_RETURN_IF_ERROR(generation_.engine().Write(batch_.get()));

    removed->records += static_cast<int64_t>(dead_records_.size());
    removed->bytes += freed_bytes_;
    for (ChangeId change : dead_records_) generation_.cache().Erase(change);
    for (size_t first = 0; first < dead_keys_.size(); first += kEraseAtOnce) {
      absl::MutexLock lock(&generation_.mu);
      for (size_t i = first; i < std::min(first + kEraseAtOnce, dead_keys_.size()); ++i) {
        generation_.published.index.Erase(dead_keys_[i].key, dead_keys_[i].tombstone);
      }
    }
    {
      absl::MutexLock lock(&generation_.mu);
      generation_.published.stored_bytes -= freed_bytes_;
    }
    absl::MutexLock lock(&generation_.compaction_mu);
    generation_.compaction = progress;
    generation_.ranges_removed = std::move(ranges_removed);
    return absl::OkStatus();
  }

 private:
  void Remove(ChangeId change, uint32_t bytes) {
    if (batch_->DeleteRecord(change, bytes)) marked_bytes_ += bytes;
    dead_records_.push_back(change);
    freed_bytes_ += bytes;
  }

  Generation& generation_;
  const Revision finished_;
  const std::unique_ptr<EngineBatch> batch_;
  std::vector<ChangeId> dead_records_;
  std::vector<DeadKey> dead_keys_;
  int64_t freed_bytes_ = 0;
  int64_t marked_bytes_ = 0;
};

absl::StatusOr<KeyValueFields> PairAt(const RecordCursor& cursor) {
  const std::optional<KeyValueFields> fields = DecodeKeyValue(cursor.record().kv);
  if (!fields.has_value()) return DamagedRecord(cursor.change(), "is damaged");
  return *fields;
}

// The records of [from, floor) of the keys whose compact revision is `floor`.
struct RangesWalk {
  Revision floor;
  Revision from;
};

// The walk with the lowest floor; nullopt: nothing is left to do.
std::optional<RangesWalk> NextRangesWalk(const RevisionMap& floors, const Generation& generation) {
  absl::MutexLock lock(&generation.compaction_mu);
  std::optional<RangesWalk> walk;
  for (const RevisionMap::Range& range : floors.Ranges()) {
    const Revision from = std::max(generation.ranges_removed.Lowest(range.keys), generation.compaction.finished);
    if (from >= range.revision) continue;
    if (!walk.has_value() || std::pair(range.revision, from) < std::pair(walk->floor, walk->from)) {
      walk = RangesWalk{.floor = range.revision, .from = from};
    }
  }
  return walk;
}

}  // namespace

absl::StatusOr<bool> CompactSlice(Generation* generation, int64_t records_max, RemovedHistory* removed) {
  // The compact revision first, then the views: one taken in between has a floor at least as high.
  const Revision compact = generation->point().compact;
  Revision floor = generation->floors().LowestUpTo(compact);
  CompactionProgress progress;
  RevisionMap ranges_removed;
  {
    absl::MutexLock lock(&generation->compaction_mu);
    progress = generation->compaction;
    if (progress.finished < compact) ranges_removed = generation->ranges_removed;
  }
  if (progress.finished >= compact) return false;
  // Its first records were looked at with itself as the floor: so are the others, and then all of them once more.
  if (progress.stopped_at.value() > 0) floor = std::min(floor, progress.stopped_at);
  if (progress.finished >= floor) {
    generation->floors().AwaitAbove(floor, kViewWait);
    return true;
  }

  SliceRemovals removals(generation, progress.finished);
  int64_t looked_at = 0;
  bool reached_floor = true;
  progress.stopped_at = Revision(0);
  auto cursor = std::make_unique<RecordCursor>(generation->engine().HistIterator(), progress.next);
  for (; cursor->valid(); cursor->Next()) {
    const ChangeId change = cursor->change();
    KEEL_ASSIGN_OR_RETURN(const KeyValueFields fields, PairAt(*cursor));
    if (change.revision > floor) break;
    if (looked_at >= std::max<int64_t>(records_max, 1)) {
      reached_floor = false;
      progress.next = change;
      if (change.revision == floor && change.sub > 0) progress.stopped_at = floor;
      break;
    }
    ++looked_at;
    if (change.revision >= ranges_removed.At(fields.key)) removals.Add(*cursor, fields, floor);
  }
  KEEL_RETURN_IF_ERROR(cursor->status());
  cursor.reset();
  if (reached_floor) {
    // The records of the floor itself are looked at again by the next pass.
    progress.next = {.revision = floor, .sub = 0};
    progress.finished = floor;
  }
  KEEL_RETURN_IF_ERROR(removals.Commit(progress, std::move(ranges_removed), removed));
  return progress.finished < compact;
}

bool HasRangesToCompact(const Generation& generation) {
  const std::shared_ptr<const RevisionMap> floors = generation.compact_revisions().ranges;
  return floors != nullptr && NextRangesWalk(*floors, generation).has_value();
}

absl::StatusOr<bool> CompactRangesSlice(Generation* generation, int64_t records_max, RemovedHistory* removed) {
  std::shared_ptr<const RevisionMap> floors;
  uint64_t epoch = 0;
  {
    absl::ReaderMutexLock lock(&generation->mu);
    floors = generation->published.compact_ranges;
    epoch = generation->published.compact_ranges_epoch;
  }
  if (floors == nullptr) return false;
  const std::optional<RangesWalk> walk = NextRangesWalk(*floors, *generation);
  if (!walk.has_value()) return false;
  if (!generation->floors().AwaitEpoch(epoch, kViewWait)) return true;
  CompactionProgress progress;
  RevisionMap ranges_removed;
  {
    absl::MutexLock lock(&generation->compaction_mu);
    progress = generation->compaction;
    ranges_removed = generation->ranges_removed;
  }

  SliceRemovals removals(generation, progress.finished);
  Revision reached = walk->floor;
  Revision at = walk->from;
  int64_t skipped = 0;
  auto cursor = std::make_unique<RecordCursor>(generation->engine().HistIterator(), ChangeId{.revision = walk->from});
  for (; cursor->valid() && cursor->change().revision < walk->floor; cursor->Next()) {
    const bool begins_revision = cursor->change().revision != at;
    at = cursor->change().revision;
    if (begins_revision && records_max <= skipped / kSkippedPerRecord) {
      reached = at;
      break;
    }
    KEEL_ASSIGN_OR_RETURN(const KeyValueFields fields, PairAt(*cursor));
    if (floors->At(fields.key) == walk->floor && at >= ranges_removed.At(fields.key)) {
      removals.Add(*cursor, fields, walk->floor);
      --records_max;
    } else {
      ++skipped;
    }
  }
  KEEL_RETURN_IF_ERROR(cursor->status());
  cursor.reset();
  for (const RevisionMap::Range& range : floors->Ranges()) {
    if (range.revision == walk->floor) ranges_removed.Raise(range.keys, reached);
  }
  KEEL_RETURN_IF_ERROR(removals.Commit(progress, std::move(ranges_removed), removed));
  return HasRangesToCompact(*generation);
}

}  // namespace keel::storage
