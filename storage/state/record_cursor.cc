#include "storage/state/record_cursor.h"

#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"

namespace keel::storage {

RecordCursor::RecordCursor(std::unique_ptr<EngineIterator> it, ChangeId from) : it_(std::move(it)), from_(from) {
  // What holds `from`, or what follows it, begins at the last run that does not begin behind it; its marks come first.
  it_->SeekForPrev(EncodeStoredKey({.revision = from.revision, .sub = from.sub, .place = 1}));
  if (it_->Valid()) {
    const std::optional<StoredKey> before = DecodeStoredKey(it_->key());
    if (!before.has_value()) {
      Damaged();
      return;
    }
    from = before->change;
  } else {
    // Nothing lies before, or it cannot be read. The next Seek() would forget which, and may well land behind it.
    status_ = it_->status("scan of the history");
    if (!status_.ok()) return;
  }
  it_->Seek(EncodeRecordKey(from));
  Load();
}

void RecordCursor::Next() {
  if (NextOfRun()) return;
  it_->Next();
  Load();
}

void RecordCursor::Load() {
  valid_ = false;
  for (; it_->Valid(); it_->Next()) {
    const std::optional<StoredKey> key = DecodeStoredKey(it_->key());
    if (!key.has_value()) return Damaged();
    switch (key->kind) {
      case StoredKey::Kind::kMark:
        if (marked_run_ != key->change) marks_ = 0;
        marked_run_ = key->change;
        marks_ |= uint32_t{1} << key->change.place;
        break;
      case StoredKey::Kind::kRecord:
        if (key->change < from_) break;
        run_ = RunReader();
        return Decode(key->change, it_->value());
      case StoredKey::Kind::kRun:
        if (marked_run_ != key->change) marks_ = 0;
        run_ = RunReader(it_->value());
        run_first_ = key->change;
        run_place_ = 0;
        if (NextOfRun()) return;
        break;
    }
  }
  status_ = it_->status("scan of the history");
}

bool RecordCursor::NextOfRun() {
  std::string_view stored;
  while (run_.Next(&stored)) {
    if (run_place_ == kPlaceMax) {
      Damaged();
      return true;
    }
    const ChangeId at = ChangeAt(run_first_, ++run_place_);
    if (at < from_ || stored.empty() || (marks_ >> run_place_ & 1) != 0) continue;
    Decode(at, stored);
    return true;
  }
  if (run_.damaged()) Damaged();
  return run_.damaged();
}

void RecordCursor::Decode(ChangeId change, std::string_view stored) {
  if (!ReadRecord(stored, &record_)) return Damaged();
  change_ = change;
  stored_bytes_ = StoredBytes(stored);
  valid_ = true;
}

void RecordCursor::Damaged() {
  valid_ = false;
  is_damaged_ = true;
  status_ = absl::DataLossError(absl::StrCat("state: the history is damaged after change ", change_.revision.value(),
                                             ".", change_.sub));
}

absl::StatusOr<Record> FindRecord(const Engine& engine, ChangeId change) {
  const RecordCursor cursor(engine.HistIteratorBelow({.revision = change.revision, .sub = change.sub + 1}), change);
  KEEL_RETURN_IF_ERROR(cursor.status());
  if (!cursor.valid() || cursor.change() != change) {
    return absl::NotFoundError(absl::StrCat("state: ", ReadOf(change), ": not found"));
  }
  return ToRecord(cursor.record());
}

}  // namespace keel::storage
