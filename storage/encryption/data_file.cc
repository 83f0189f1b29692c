#include "storage/encryption/data_file.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "storage/filler.h"

namespace keel::storage {
namespace {

constexpr uint64_t kRewriteStepBytes = 1U << 20;
// A copy is synced in steps, because one large sync would stall the Raft log on the same disk.
constexpr uint64_t kRewriteSyncBytes = 16 * kRewriteStepBytes;
constexpr uint64_t kFillerBytesKept = 64;

// Reads the bytes where an encrypted log segment repeats its wrapped key. Version 0.3 has left filler there.
absl::StatusOr<std::string> ReadTail(const DiskFile& stored) {
  KEEL_ASSIGN_OR_RETURN(const uint64_t size, stored.Size());
  std::string tail(std::min<uint64_t>(size, kWrappedKeyBytes), '\0');
  KEEL_RETURN_IF_ERROR(stored.Read(size - tail.size(), tail.size(), tail.data()).status());
  return tail;
}

// Returns where the filler at the end of a log segment begins. Filler is never encrypted.
absl::StatusOr<uint64_t> StartOfFiller(const DataFile& segment, uint64_t size) {
  KEEL_ASSIGN_OR_RETURN(const std::string head, ReadHead(*segment.stored()));
  KEEL_ASSIGN_OR_RETURN(const std::string tail, ReadTail(*segment.stored()));
  if (segment.is_encrypted() && tail == WrappedKeyOf(head)) size -= std::min<uint64_t>(size, tail.size());
  std::string stored;
  while (size > 0) {
    stored.resize(std::min(size, kRewriteStepBytes));
    size -= stored.size();
    KEEL_RETURN_IF_ERROR(
        segment.stored()->Read(segment.content_offset() + size, stored.size(), stored.data()).status());
    if (IsAllFiller(stored)) continue;
    std::string_view rest = stored;
    while (rest.ends_with(kFillerWord)) rest.remove_suffix(kFillerWord.size());
    return size + rest.size();
  }
  return 0;
}

absl::Status CopyDataFile(Disk& disk, const std::string& path, const std::string& copy_path, const ScrubPace& pace) {
  KEEL_ASSIGN_OR_RETURN(const auto file, DataFile::Open(disk, path));
  KEEL_ASSIGN_OR_RETURN(const uint64_t size, file->Size());
  KEEL_ASSIGN_OR_RETURN(const uint64_t end, path.ends_with(".log") ? StartOfFiller(*file, size) : size);
  if (disk.FreeBytes(ParentOf(path)) / 2 < end) {
    return absl::ResourceExhaustedError(absl::StrCat("the disk has too little free space for a copy of ", path));
  }
  KEEL_ASSIGN_OR_RETURN(const auto copy, DataFile::Create(disk, copy_path));
  std::string bytes;
  for (uint64_t offset = 0; offset < end; offset += bytes.size()) {
    bytes.resize(std::min(end - offset, kRewriteStepBytes));
    KEEL_ASSIGN_OR_RETURN(const size_t got, file->Read(offset, bytes.size(), bytes.data()));
    if (got < bytes.size()) return absl::DataLossError(absl::StrCat(path, " became shorter while it was read"));
    KEEL_RETURN_IF_ERROR(copy->Write(offset, bytes));
    if ((offset + got) % kRewriteSyncBytes == 0) KEEL_RETURN_IF_ERROR(copy->Sync());
    if (pace != nullptr) KEEL_RETURN_IF_ERROR(pace(got));
  }
  if (end < size) {
    bytes.resize(std::min(size - end, kFillerBytesKept));
    MakeFiller(end, bytes.size(), bytes.data());
    KEEL_ASSIGN_OR_RETURN(const std::string head, ReadHead(*copy->stored()));
    if (copy->is_encrypted()) bytes += WrappedKeyOf(head);
    KEEL_RETURN_IF_ERROR(copy->stored()->Write(copy->content_offset() + end, bytes));
  }
  return copy->Sync();
}

}  // namespace

bool HoldsUserData(std::string_view path) {
  const std::string_view name = path.substr(path.rfind('/') + 1);
  // RocksDB's write-ahead log is off, so its files are empty. They have shorter names than the Raft log's segments.
  const bool is_unused_log = name.ends_with(".log") && name.size() < std::string_view("0123456789abcdef.log").size();
  return !is_unused_log && !name.starts_with("CURRENT") && !name.starts_with("OPTIONS-") && !name.ends_with(".dbtmp") &&
         name != "IDENTITY" && name != "LOCK";
}

absl::StatusOr<std::string> ReadHead(const DiskFile& stored) {
  std::string head(kEnvelopeBytes, '\0');
  KEEL_ASSIGN_OR_RETURN(const size_t got, stored.Read(0, head.size(), head.data()));
  head.resize(got);
  return head;
}

absl::StatusOr<std::unique_ptr<DataFile>> DataFile::Open(Disk& disk, const std::string& path) {
  KEEL_ASSIGN_OR_RETURN(std::unique_ptr<DiskFile> stored, disk.Open(path));
  std::unique_ptr<DataFile> file(new DataFile(std::move(stored)));
  const std::shared_ptr<const Keyring> keys = KeysFor(path);
  if (keys == nullptr || !HoldsUserData(path)) return file;
  KEEL_ASSIGN_OR_RETURN(const std::string head, ReadHead(*file->stored_));
  KEEL_ASSIGN_OR_RETURN(file->key_, OpenEnvelope(path, head, *keys));
  file->is_outdated_ = KeyIdOf(path, head).value_or("") != keys->current_id();
  return file;
}

absl::StatusOr<std::unique_ptr<DataFile>> DataFile::Salvage(Disk& disk, const std::string& path) {
  const std::shared_ptr<const Keyring> keys = KeysFor(path);
  if (keys == nullptr) return Open(disk, path);
  KEEL_ASSIGN_OR_RETURN(std::unique_ptr<DiskFile> stored, disk.Open(path));
  std::unique_ptr<DataFile> file(new DataFile(std::move(stored)));
  const absl::StatusOr<std::string> head = ReadHead(*file->stored_);
  if (!IsDeviceError(head.status())) KEEL_RETURN_IF_ERROR(head.status());
  file->key_ = SalvageDataKey(WrappedKeyOf(head.value_or("")), *keys);
  if (file->is_encrypted()) return file;
  const absl::StatusOr<std::string> tail = ReadTail(*file->stored_);
  if (!IsDeviceError(tail.status())) KEEL_RETURN_IF_ERROR(tail.status());
  file->key_ = SalvageDataKey(tail.value_or(""), *keys);
  if (!file->is_encrypted()) return Open(disk, path);
  return file;
}

std::unique_ptr<DataFile> DataFile::Reuse(std::unique_ptr<DiskFile> stored, const std::string& path,
                                          std::string* envelope) {
  std::unique_ptr<DataFile> file(new DataFile(std::move(stored)));
  envelope->clear();
  const std::shared_ptr<const Keyring> keys = KeysFor(path);
  if (keys == nullptr || !HoldsUserData(path)) return file;
  if (const std::optional<MasterKey>& master = keys->current; master.has_value()) {
    *envelope = EncodeEnvelope(*master, file->key_.emplace(DataKey::Generate()));
  }
  return file;
}

absl::StatusOr<std::unique_ptr<DataFile>> DataFile::Create(Disk& disk, const std::string& path) {
  KEEL_ASSIGN_OR_RETURN(std::unique_ptr<DiskFile> stored, disk.Create(path));
  std::string envelope;
  std::unique_ptr<DataFile> file = Reuse(std::move(stored), path, &envelope);
  if (file->is_encrypted()) KEEL_RETURN_IF_ERROR(file->stored_->Write(0, envelope));
  return file;
}

void DataFile::ApplyKey(uint64_t offset, char* bytes, size_t size) const {
  if (key_.has_value()) key_->Apply(kEnvelopeBytes + offset, bytes, size);
}

absl::Status DataFile::Write(uint64_t offset, std::string_view bytes) {
  if (!is_encrypted()) return stored_->Write(offset, bytes);
  std::string encrypted(bytes);
  ApplyKey(offset, encrypted.data(), encrypted.size());
  return stored_->Write(content_offset() + offset, encrypted);
}

absl::StatusOr<size_t> DataFile::Read(uint64_t offset, size_t n, char* out) const {
  KEEL_ASSIGN_OR_RETURN(const size_t got, stored_->Read(content_offset() + offset, n, out));
  ApplyKey(offset, out, got);
  return got;
}

absl::StatusOr<uint64_t> DataFile::Size() const {
  KEEL_ASSIGN_OR_RETURN(const uint64_t size, stored_->Size());
  return size - std::min(size, content_offset());
}

absl::Status RewriteFile(Disk& disk, const std::string& path, const ScrubPace& pace) {
  const std::string dir = ParentOf(path);
  const std::string copy = absl::StrCat(dir, "/", kRewritePrefix, path.substr(path.rfind('/') + 1));
  absl::Status status = CopyDataFile(disk, path, copy, pace);
  if (status.ok()) status = disk.Rename(copy, path);
  if (status.ok()) return disk.SyncDir(dir);
  disk.Remove(copy).IgnoreError();
  return status;
}

}  // namespace keel::storage
