#include "storage/state/engine.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "base/string_view.h"

namespace keel::storage {

void FlushSignal::SetListener(std::function<void()> listener) {
  absl::MutexLock lock(&mu_);
  listener_ = std::move(listener);
}

void FlushSignal::Notify() {
  absl::MutexLock lock(&mu_);
  if (listener_) listener_();
}

absl::Status FlushSignal::NoteIfDamage(absl::Status status) {
  if (status.ok() || !(absl::IsDataLoss(status) || IsDeviceError(status))) return status;
  absl::MutexLock lock(&damage_mu_);
  damage_.Update(status);
  return status;
}

absl::Status FlushSignal::damage() const {
  absl::MutexLock lock(&damage_mu_);
  return damage_;
}

ChangeId EngineBatch::AddRecord(ChangeId change, const Record& record) {
  const size_t bytes = StoredBytes(record) - kRecordKeyBytes;
  if (!run_.Takes(change, bytes)) FinishRun();
  return run_.Add(change, bytes, record);
}

void EngineBatch::Add(const EngineChange& change) {
  const Family family = change.is_meta ? Family::kMeta : Family::kHist;
  change.value.has_value() ? Put(family, change.key, *change.value, {}) : Delete(family, change.key);
}

void EngineBatch::FinishRun() {
  if (run_.empty()) return;
  Put(Family::kHist, run_.key(), run_.value(), {});
  run_.Clear();
}

bool EngineBatch::DeleteRecord(ChangeId change, uint32_t stored_bytes) {
  if (change.place == 0 || IsAlone(change, stored_bytes - kRecordKeyBytes)) {
    Delete(Family::kHist, EncodeStoredKey(change));
    return false;
  }
  Put(Family::kHist, EncodeMarkKey(change), {}, {});
  return true;
}

Record ToRecord(const RecordView& view) {
  return {.tombstone = view.tombstone,
          .previous = view.previous,
          .previous_bytes = view.previous_bytes,
          .lineage = view.lineage,
          .kv = SharedBytes(view.kv)};
}

absl::StatusOr<Record> ParseRecord(ChangeId change, std::string_view stored) {
  bool is_whole = true;
  if (change.place != 0) {
    RunReader run(stored);
    for (int place = 0; is_whole && place < change.place; ++place) is_whole = run.Next(&stored);
    // Shorter: the place is from another state's run.
    const bool is_absent = is_whole ? stored.empty() : !run.damaged();
    if (is_absent) return absl::NotFoundError(absl::StrCat("state: ", ReadOf(change), ": not found"));
  }
  const std::optional<RecordView> view = is_whole ? DecodeRecord(stored) : std::nullopt;
  if (!view.has_value()) {
    return absl::DataLossError(absl::StrCat("state: the record of change ", change.revision.value(), ".", change.sub,
                                            " is damaged"));
  }
  return ToRecord(*view);
}

std::string ReadOf(ChangeId change) {
  return absl::StrCat("read of change ", change.revision.value(), ".", change.sub);
}

absl::StatusOr<StatePoint> ParsePoint(std::string_view stored, std::string_view place) {
  std::optional<StatePoint> point = DecodePoint(stored);
  if (!point.has_value()) {
    return absl::DataLossError(absl::StrCat("state: ", ToAbsl(place), ": the stored applied position is damaged"));
  }
  return *point;
}

}  // namespace keel::storage
