#include "storage/state/run_sweep.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "storage/state/generation.h"
#include "storage/state/varint.h"

namespace keel::storage {
namespace {

// The marks of a run, as they come before it.
class Marks {
 public:
  void Add(const StoredKey& key, std::string_view stored) {
    if (run_ != key.change) Clear();
    run_ = key.change;
    places_ |= uint32_t{1} << key.change.place;
    keys_.emplace_back(stored);
  }
  void Clear() {
    places_ = 0;
    keys_.clear();
  }

  bool empty() const { return keys_.empty(); }
  bool AreOf(ChangeId run) const { return !empty() && run_ == run; }
  bool Has(int place) const { return (places_ >> place & 1) != 0; }
  const std::vector<std::string>& keys() const { return keys_; }

 private:
  ChangeId run_;
  uint32_t places_ = 0;
  std::vector<std::string> keys_;
};

// What is left of a run.
struct Remains {
  std::string run;
  size_t record_bytes = 0;
  size_t lost_bytes = 0;  // Of marked records.
};

// nullopt: it is damaged.
std::optional<Remains> Without(const Marks& marks, std::string_view run) {
  Remains remains;
  RunReader reader(run);
  std::string_view record;
  for (int place = 1; reader.Next(&record); ++place) {
    if (place > kPlaceMax) return std::nullopt;
    if (marks.Has(place)) {
      remains.lost_bytes += record.size();
      record = {};
    }
    remains.record_bytes += record.size();
    AppendVarint(record.size(), &remains.run);
    remains.run.append(record);
  }
  if (reader.damaged()) return std::nullopt;
  return remains;
}

}  // namespace

void RunSweep::AddMarked(int64_t bytes, EngineBatch* batch) {
  if (bytes == 0) return;
  marked_ += bytes;
  batch->PutMeta(kMarksKey, EncodeNumber(static_cast<uint64_t>(marked_)));
}

bool RunSweep::IsDue() const {
  absl::ReaderMutexLock lock(&generation_.mu);
  return marked_ >= std::max(marked_min_, generation_.published.stored_bytes / 4);
}

absl::StatusOr<bool> RunSweep::Step(int64_t keys_max) {
  if (next_.empty()) {
    if (!IsDue()) return false;
    swept_ = marked_;
    next_ = EncodeRecordKey(ChangeId());
  }
  Revision compacted;
  {
    absl::MutexLock lock(&generation_.compaction_mu);
    compacted = std::max(generation_.compaction.finished, generation_.ranges_removed.Highest());
  }
  Engine& engine = generation_.engine();
  const std::unique_ptr<EngineBatch> batch = engine.NewBatch();
  auto it = engine.HistIterator();
  Marks marks;
  std::string next;
  for (it->Seek(next_); it->Valid(); it->Next()) {
    const std::optional<StoredKey> key = DecodeStoredKey(it->key());
    if (!key.has_value()) return absl::DataLossError("state: the history has a key that is none");
    if (key->change.revision > compacted) break;  // Nothing is marked from there on.
    if (--keys_max < 0 && marks.empty()) {
      next = it->key();
      break;
    }
    if (key->kind == StoredKey::Kind::kMark) {
      marks.Add(*key, it->key());
      continue;
    }
    if (key->kind == StoredKey::Kind::kRun && marks.AreOf(key->change)) {
      const std::optional<Remains> remains = Without(marks, it->value());
      if (!remains.has_value()) {
        return absl::DataLossError(absl::StrCat("state: the run of change ", key->change.revision.value(), ".",
                                                key->change.sub, " is damaged"));
      }
      if (remains->record_bytes <= remains->lost_bytes) {
        if (remains->record_bytes == 0) {
          batch->DeleteStored(it->key());
        } else {
          batch->PutStored(it->key(), remains->run);
        }
        for (const std::string& mark : marks.keys()) batch->DeleteStored(mark);
      }
    }
    marks.Clear();
  }
  KEEL_RETURN_IF_ERROR(it->status("scan of the history"));
  it.reset();  // It pins what the write replaces.
  if (next.empty()) {
    marked_ -= swept_;
    batch->PutMeta(kMarksKey, EncodeNumber(static_cast<uint64_t>(marked_)));
  }
  KEEL_RETURN_IF_ERROR(engine.Write(batch.get()));
  next_ = std::move(next);
  return !next_.empty();
}

}  // namespace keel::storage
