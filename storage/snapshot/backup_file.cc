#include "storage/snapshot/backup_file.h"

#include <algorithm>
#include <memory>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "base/sha256.h"
#include "base/status_macros.h"
#include "base/string_view.h"
#include "storage/snapshot/snapshot_stream.h"

namespace keel::storage {
namespace {

constexpr size_t kPieceBytes = 1 << 20;

// What people put backups into to store or send them.
constexpr struct {
  size_t offset;
  std::string_view magic;
  const char* what;
  const char* unpack;
} kPackings[] = {
    {0, "\x1f\x8b", "compressed with gzip", "gzip -dc"},
    {0, "\x28\xb5\x2f\xfd", "compressed with zstd", "zstd -dc"},
    {0, "\xfd\x37\x7a\x58\x5a", "compressed with xz", "xz -dc"},
    {0, "BZh", "compressed with bzip2", "bzip2 -dc"},
    {0, "\x04\x22\x4d\x18", "compressed with lz4", "lz4 -dc"},
    {0, "PK\x03\x04", "in a zip archive", "unzip -p"},
    {0, "-----BEGIN AGE ENCRYPTED FILE-----", "in age's ASCII armor", "age -d -i IDENTITY"},
    {257, "ustar", "in a tar archive", "tar -xOf"},
};

std::string Mismatch(std::string_view image, std::string_view expected) {
  Sha256 digest;
  digest.Update(image);
  const std::string actual = digest.Finish();
  if (actual == expected) return "";
  return absl::StrCat("expected sha256 ", absl::BytesToHexString(ToAbsl(expected)), ", got ",
                      absl::BytesToHexString(actual));
}

// Of a stream of ours, whose own checksums tell a cut from damage and say where.
absl::Status CheckStreamFile(std::string_view image, std::string_view digest) {
  const bool has_digest = digest.size() == kSha256Bytes;
  const std::string mismatch = has_digest ? Mismatch(image, digest) : "";
  if (has_digest && mismatch.empty()) return absl::OkStatus();
  const absl::Status status = CheckSnapshotStream(image);
  if (!status.ok()) {
    return absl::DataLossError(
        absl::StrCat(has_digest ? absl::StrCat(mismatch, ": ") : "the backup is cut short: ", status.message()));
  }
  if (has_digest) {
    return absl::DataLossError(absl::StrCat(mismatch, ": only this digest, at offset ", image.size(),
                                            ", is damaged; restore with --skip-hash-check"));
  }
  return absl::InvalidArgumentError(
      absl::StrCat("snapshot missing hash but --skip-hash-check=false: the snapshot itself is whole, only its digest, "
                   "at offset ",
                   image.size(), ", is cut off; restore with --skip-hash-check"));
}

}  // namespace

absl::Status CheckUnpacked(std::string_view file) {
  // A snapshot stream may hold anything further on, and a database of etcd's begins with a zero.
  if (IsSnapshotStream(file) || file.starts_with('\0')) return absl::OkStatus();
  if (file.starts_with("age-encryption.org/")) {
    return absl::InvalidArgumentError(
        "the backup is encrypted; name the file with its age identity, in keelctl with --identity");
  }
  for (const auto& [offset, magic, what, unpack] : kPackings) {
    if (file.size() < offset || !file.substr(offset).starts_with(magic)) continue;
    return absl::InvalidArgumentError(absl::StrCat("the backup is ", what, "; unpack it on the way, as in: ", unpack,
                                                   " FILE | keelctl snapshot restore -"));
  }
  return absl::OkStatus();
}

absl::StatusOr<std::string_view> BackupImage(std::string_view file, bool skip_hash_check) {
  if (file.empty()) return absl::DataLossError("the backup is empty: nothing was saved, or nothing has arrived");
  KEEL_RETURN_IF_ERROR(CheckUnpacked(file));
  const size_t tail_bytes = file.size() % kSnapshotBlockBytes;
  if (IsSnapshotStream(file)) {
    const std::string_view image = file.substr(0, file.size() - tail_bytes);
    if (!skip_hash_check) KEEL_RETURN_IF_ERROR(CheckStreamFile(image, file.substr(image.size())));
    return image;
  }
  const bool has_digest = tail_bytes == kSha256Bytes;
  const std::string_view image = has_digest ? file.substr(0, file.size() - kSha256Bytes) : file;
  if (skip_hash_check) return image;
  if (!has_digest) {
    return absl::InvalidArgumentError(
        absl::StrCat("snapshot missing hash but --skip-hash-check=false: a file of ", file.size(),
                     " bytes is no saved snapshot; a copy of a member's database needs --skip-hash-check"));
  }
  if (const std::string mismatch = Mismatch(image, file.substr(image.size())); !mismatch.empty()) {
    return absl::DataLossError(absl::StrCat(mismatch, ": the file is damaged"));
  }
  return image;
}

bool IsSnapshotStream(std::string_view image) { return image.starts_with(kSnapshotMagic); }

absl::Status UnpackSnapshot(std::string_view image, const std::string& dir) {
  KEEL_ASSIGN_OR_RETURN(const std::unique_ptr<SnapshotWriter> writer, SnapshotWriter::Create(dir));
  while (!image.empty()) {
    const size_t n = std::min(image.size(), kPieceBytes);
    KEEL_RETURN_IF_ERROR(writer->Append(image.substr(0, n)));
    image.remove_prefix(n);
  }
  return writer->Finish();
}

absl::Status BackupUnpacker::Append(std::string_view bytes) {
  tail_.append(bytes);
  const std::string_view blocks(tail_.data(), tail_.size() - tail_.size() % kSnapshotBlockBytes);
  if (blocks.empty()) return absl::OkStatus();
  if (writer_ == nullptr) {
    KEEL_RETURN_IF_ERROR(CheckUnpacked(blocks));
    if (!IsSnapshotStream(blocks)) return absl::InvalidArgumentError("this is no snapshot of Keel's or etcd's");
    KEEL_ASSIGN_OR_RETURN(writer_, SnapshotWriter::Create(dir_));
  }
  digest_.Update(blocks);
  KEEL_RETURN_IF_ERROR(writer_->Append(blocks));
  tail_.erase(0, blocks.size());
  return absl::OkStatus();
}

absl::Status BackupUnpacker::Finish(bool skip_hash_check) {
  if (writer_ == nullptr) {
    return absl::DataLossError(absl::StrCat("the backup is cut short: it has only ", tail_.size(), " bytes"));
  }
  if (skip_hash_check || digest_.Finish() == tail_) return writer_->Finish();
  return absl::DataLossError(
      "the backup is cut short or damaged: it does not end with its SHA-256; --skip-hash-check restores it if nothing "
      "else is wrong");
}

}  // namespace keel::storage
