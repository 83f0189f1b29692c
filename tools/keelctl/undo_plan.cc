#include "tools/keelctl/undo_plan.h"

#include <cerrno>
#include <cstdio>

namespace keel::ctl {
namespace {

// This precedes each key and value in the file, which only the writing process reads.
struct UndoWriteHeader {
  uint64_t key_bytes;
  uint64_t value_bytes;
  int64_t lease;
  int64_t deletes;
  int64_t seen_revision;
};

absl::Status UndoFileError() { return storage::ErrnoStatus(errno, "keep the undo's changes in $TMPDIR"); }

}  // namespace

UndoVerdict DecideUndo(const KeyValue* past, const KeyValue* now, bool lease_has_ended, const UndoRules& rules) {
  using enum UndoVerdict;
  if (past == nullptr) return rules.delete_new ? kDelete : kKeepNew;
  if (now != nullptr && now->value == past->value && (now->lease == past->lease || lease_has_ended)) return kSame;
  if (now != nullptr && !rules.overwrite) return kKeepChanged;
  // Without its lease, a lock or a registration would stay for ever.
  if (lease_has_ended && !rules.drop_ended_leases) return kSkipLeased;
  return now == nullptr ? kRestore : kOverwrite;
}

absl::Status UndoPlan::Add(const UndoWrite& write) {
  const UndoWriteHeader header{write.key.size(), write.value.size(), write.lease, write.deletes, write.seen_revision};
  const auto put = [&](const void* data, size_t bytes) { return std::fwrite(data, 1, bytes, file_.get()) == bytes; };
  if (!put(&header, sizeof header) || !put(write.key.data(), write.key.size()) ||
      !put(write.value.data(), write.value.size())) {
    return UndoFileError();
  }
  ++size_;
  return absl::OkStatus();
}

absl::Status UndoPlan::Rewind() {
  if (std::fflush(file_.get()) != 0 || std::fseek(file_.get(), 0, SEEK_SET) != 0) return UndoFileError();
  return absl::OkStatus();
}

absl::StatusOr<UndoWrite> UndoPlan::Next() {
  const auto get = [&](void* data, size_t bytes) { return std::fread(data, 1, bytes, file_.get()) == bytes; };
  UndoWriteHeader header{};
  if (!get(&header, sizeof header)) return UndoFileError();
  UndoWrite write{.key = std::string(header.key_bytes, '\0'),
                  .value = std::string(header.value_bytes, '\0'),
                  .lease = header.lease,
                  .deletes = header.deletes != 0,
                  .seen_revision = header.seen_revision};
  if (!get(write.key.data(), write.key.size()) || !get(write.value.data(), write.value.size())) return UndoFileError();
  return write;
}

}  // namespace keel::ctl
