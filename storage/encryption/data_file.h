#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "storage/disk.h"
#include "storage/encryption/envelope.h"

namespace keel::storage {

// Returns false for the files of a database that stay plain. They hold only names, numbers and settings.
bool HoldsUserData(std::string_view path);

// A file that may hold keys or values. It is encrypted according to KeysFor() its path, and passes every call through
// if there are no keys. Offsets and sizes are those of the content, without the envelope.
//
// A write may be repeated, but must never put different bytes where some were written before, even by a write that
// failed or by an earlier process. That would use a part of the key stream twice.
class DataFile final : public DiskFile {
 public:
  // Opens a plain or an encrypted file. Fails like Disk::Open() or OpenEnvelope().
  static absl::StatusOr<std::unique_ptr<DataFile>> Open(Disk& disk, const std::string& path);
  // Like Open(), but also opens a log segment with a damaged envelope, if either that or the segment's last bytes
  // still have the wrapped data key. The file is only for reading.
  static absl::StatusOr<std::unique_ptr<DataFile>> Salvage(Disk& disk, const std::string& path);
  static absl::StatusOr<std::unique_ptr<DataFile>> Create(Disk& disk, const std::string& path);
  // Gives `stored` a new data key without writing anything. The caller must write `envelope` to the start of stored().
  static std::unique_ptr<DataFile> Reuse(std::unique_ptr<DiskFile> stored, const std::string& path,
                                         std::string* envelope);

  absl::Status Write(uint64_t offset, std::string_view bytes) override;
  absl::StatusOr<size_t> Read(uint64_t offset, size_t n, char* out) const override;
  absl::StatusOr<uint64_t> Size() const override;
  absl::Status Sync() override { return stored_->Sync(); }
  void Expect(Writes writes) override { stored_->Expect(writes); }
  void DropCache() override { stored_->DropCache(); }
  bool IsGoneFrom(const std::string& path, uint64_t bytes) const override { return stored_->IsGoneFrom(path, bytes); }
  bool IsErased(uint64_t bytes) const override { return stored_->IsErased(bytes); }

  bool is_encrypted() const { return key_.has_value(); }
  // Returns true if a new file would have another master key, or differ in having one.
  bool is_outdated() const { return is_outdated_; }

  // The file as it is on disk, and the offset of the content in it.
  DiskFile* stored() const { return stored_.get(); }
  uint64_t content_offset() const { return is_encrypted() ? kEnvelopeBytes : 0; }
  // Turns the content at `offset` into the stored bytes, or the reverse.
  void ApplyKey(uint64_t offset, char* bytes, size_t size) const;

 private:
  explicit DataFile(std::unique_ptr<DiskFile> stored) : stored_(std::move(stored)) {}

  const std::unique_ptr<DiskFile> stored_;
  std::optional<DataKey> key_;
  bool is_outdated_ = false;
};

// Reads the part of a stored file that would hold its envelope.
absl::StatusOr<std::string> ReadHead(const DiskFile& stored);

// RewriteFile() works on a copy whose name begins with this. A start removes such files.
inline constexpr char kRewritePrefix[] = "filling-";

// Replaces a file, atomically and durably, by a copy with a new data key under the current master key, or by a plain
// copy if there is none. A log segment loses most of its filler. REQUIRES: nobody writes to the file.
absl::Status RewriteFile(Disk& disk, const std::string& path, const ScrubPace& pace = nullptr);

}  // namespace keel::storage
