#include "storage/state/manifest_tail.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/bytes.h"
#include "base/crc32c.h"
#include "base/status_macros.h"
#include "storage/disk.h"
#include "storage/encryption/data_file.h"

namespace keel::storage {
namespace {

// RocksDB's log format: blocks, in them records of crc:u32 length:u16 type:u8 and the payload, little-endian; the crc
// is of type and payload, and masked. Less than a header's room at the end of a block is zeroes.
constexpr size_t kBlockBytes = 32u << 10;
constexpr size_t kRecordHeaderBytes = 7;
constexpr uint8_t kLastType = 4;  // 1: whole, 2 to 4: first, middle and last piece.

uint32_t Masked(uint32_t crc) { return ((crc >> 15) | (crc << 17)) + 0xa282ead8u; }

uint32_t ByteAt(std::string_view bytes, size_t i) { return static_cast<uint8_t>(bytes[i]); }

constexpr char kRocksCurrentName[] = "/CURRENT";

// The bytes of the whole record at `at`, or of the zeroes at a block's end; 0: neither.
size_t WholeAt(std::string_view content, size_t at) {
  const size_t left_in_block = kBlockBytes - at % kBlockBytes;
  const std::string_view rest = content.substr(at);
  if (left_in_block < kRecordHeaderBytes) return rest.size() < left_in_block ? 0 : left_in_block;
  if (rest.size() < kRecordHeaderBytes) return 0;
  const uint32_t crc = ByteAt(rest, 0) | ByteAt(rest, 1) << 8 | ByteAt(rest, 2) << 16 | ByteAt(rest, 3) << 24;
  const size_t length = ByteAt(rest, 4) | ByteAt(rest, 5) << 8;
  const uint32_t type = ByteAt(rest, 6);
  if (type == 0 || type > kLastType || kRecordHeaderBytes + length > left_in_block) return 0;
  if (rest.size() < kRecordHeaderBytes + length || Masked(Crc32c(rest.substr(6, 1 + length))) != crc) return 0;
  return kRecordHeaderBytes + length;
}

// The path of the MANIFEST that counts; empty: there is no database.
absl::StatusOr<std::string> CurrentManifest(const std::string& dir) {
  const absl::StatusOr<std::unique_ptr<DiskFile>> current = Disk::Real().Open(dir + kRocksCurrentName);
  if (absl::IsNotFound(current.status())) return std::string();
  KEEL_RETURN_IF_ERROR(current.status());
  KEEL_ASSIGN_OR_RETURN(std::string name, ReadWhole(**current));
  while (!name.empty() && name.back() == '\n') name.pop_back();
  return absl::StrCat(dir, "/", name);
}

}  // namespace

ManifestScan ScanManifest(std::string_view content) {
  ManifestScan scan;
  while (scan.whole_bytes < content.size()) {
    const size_t n = WholeAt(content, scan.whole_bytes);
    if (n == 0) break;
    scan.whole_bytes += n;
  }
  // A torn record does not say where the next one begins.
  for (size_t at = scan.whole_bytes + 1; at < content.size();) {
    const size_t n = WholeAt(content, at);
    if (n >= kRecordHeaderBytes) ++scan.records_behind;
    at += std::max<size_t>(n, 1);
  }
  return scan;
}

std::string ManifestOf(std::string_view edit) {
  std::string content;
  do {
    const std::string_view piece = edit.substr(0, kBlockBytes - kRecordHeaderBytes);
    edit.remove_prefix(piece.size());
    std::string typed(1, content.empty() ? (edit.empty() ? 1 : 2) : (edit.empty() ? kLastType : 3));
    typed.append(piece);
    AppendLittleEndian32(Masked(Crc32c(typed)), &content);
    content.append({static_cast<char>(piece.size()), static_cast<char>(piece.size() >> 8)}).append(typed);
  } while (!edit.empty());
  return content;
}

absl::StatusOr<std::optional<ManifestTail>> ManifestTail::Cut(const std::string& dir) {
  KEEL_ASSIGN_OR_RETURN(std::string path, CurrentManifest(dir));
  if (path.empty()) return std::nullopt;
  KEEL_ASSIGN_OR_RETURN(const std::unique_ptr<DataFile> file, DataFile::Open(Disk::Real(), path));
  KEEL_ASSIGN_OR_RETURN(const std::string content, ReadWhole(*file));
  const ManifestScan scan = ScanManifest(content);
  const uint64_t whole = scan.whole_bytes;
  if (whole == content.size()) return std::nullopt;
  if (whole == 0 || scan.records_behind > kRecordsBehindMax) {
    return absl::DataLossError(absl::StrCat("state: ", path, " is damaged at offset ", whole));
  }
  if (::truncate(path.c_str(), static_cast<off_t>(file->content_offset() + whole)) != 0) {
    return ErrnoStatus(errno, absl::StrCat("truncate ", path));
  }
  KEEL_RETURN_IF_ERROR(file->Sync());
  return ManifestTail(std::move(path), whole, content.substr(whole));
}

absl::StatusOr<bool> ManifestTail::IsWhole(const std::string& dir) {
  KEEL_ASSIGN_OR_RETURN(const std::string path, CurrentManifest(dir));
  if (path.empty()) return false;
  KEEL_ASSIGN_OR_RETURN(const std::unique_ptr<DataFile> file, DataFile::Open(Disk::Real(), path));
  KEEL_ASSIGN_OR_RETURN(const std::string content, ReadWhole(*file));
  return ScanManifest(content).whole_bytes == content.size();
}

absl::Status ManifestTail::Restore() const {
  KEEL_ASSIGN_OR_RETURN(const std::unique_ptr<DataFile> file, DataFile::Open(Disk::Real(), path_));
  KEEL_RETURN_IF_ERROR(file->Write(offset_, bytes_));
  return file->Sync();
}

}  // namespace keel::storage
