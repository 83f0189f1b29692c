// Input: one byte that holds the kRepairs flags and decides where reads are split, then a snapshot stream
// (storage/README.md).

#include "storage/snapshot/snapshot_stream.h"

#include <filesystem>
#include <fstream>

#include "base/bytes.h"
#include "base/check.h"
#include "base/crc32c.h"
#include "storage/snapshot/backup_file.h"
#include "tests/proof/fuzz/input.h"
#include "tests/proof/fuzz/target.h"
#include "tests/support/temp_dir.h"

namespace keel::fuzz {
namespace snapshot_target {

constexpr uint8_t kRepairsChecksums = 1;
constexpr uint8_t kRepairsEnd = 2;  // Repairs the file count and the padding at the stream's end.
constexpr size_t kStreamHeaderBytes = 12;
constexpr size_t kFileHeaderBytes = 11;  // The size of a file header before the name.

// Recomputes the stream's checksums, and stops at the first size field that points past the end.
void Repair(bool repairs_end, std::string* stream) {
  const std::string_view bytes = *stream;
  size_t at = kStreamHeaderBytes;
  uint32_t chain = 0;
  uint64_t files = 0;
  for (; at + kFileHeaderBytes <= bytes.size() && bytes[at] == 1; ++files) {
    const size_t name_bytes = ReadLittleEndian32(bytes.data() + at + 1) & 0xffff;
    const uint64_t size = ReadLittleEndian64(bytes.data() + at + 3);
    const size_t body = at + kFileHeaderBytes + name_bytes + 4;
    if (body > bytes.size()) return;
    Overwrite32(stream, body - 4, Crc32c(bytes.substr(at, body - 4 - at)));
    if (size > bytes.size() || body + size + 4 > bytes.size()) return;
    Overwrite32(stream, body + size, Crc32c(bytes.substr(body, size)));
    chain = ExtendCrc32c(ExtendCrc32c(chain, bytes.substr(at + kFileHeaderBytes, name_bytes)),
                         bytes.substr(body + size, 4));
    at = body + size + 4;
  }
  const size_t end = at + 1 + 8 + 4;
  if (end > bytes.size()) return;
  if (repairs_end) Overwrite64(stream, at + 1, files);
  Overwrite32(stream, end - 4, ExtendCrc32c(chain, bytes.substr(at, 1 + 8)));
  constexpr size_t kBlock = storage::kSnapshotBlockBytes;
  if (repairs_end) stream->resize((end + kBlock - 1) / kBlock * kBlock);
}

std::string StreamOf(const std::string& dir) {
  const auto reader = storage::SnapshotReader::Open(dir);
  KEEL_CHECK_OK(reader);
  const absl::StatusOr<std::string> stream = (*reader)->Next((*reader)->total_bytes() + 1);
  KEEL_CHECK_OK(stream);
  return *stream;
}

absl::Status Unpack(const std::vector<std::string_view>& pieces, const std::string& dir) {
  const auto writer = storage::SnapshotWriter::Create(dir);
  KEEL_CHECK_OK(writer);
  // Errors of Append() can be ignored, because Finish() returns the first one.
  for (const std::string_view piece : pieces) (*writer)->Append(piece).IgnoreError();
  return (*writer)->Finish();
}

bool Run(std::string_view input) {
  const uint8_t options = TakeByte(&input);
  std::string stream(input);
  if ((options & kRepairsChecksums) != 0) Repair((options & kRepairsEnd) != 0, &stream);

  const absl::Status checked = storage::CheckSnapshotStream(stream);
  KEEL_CHECK(checked.ok() || absl::IsDataLoss(checked)) << checked;
  const TempDir parent;
  const absl::Status unpacked = Unpack(Pieces(stream, options), parent / "snapshot");
  KEEL_CHECK(unpacked.code() == checked.code()) << unpacked << " and " << checked;
  // Unpacking must create only the snapshot's directory, and nothing at all if the stream is refused.
  KEEL_CHECK_EQ(std::distance(std::filesystem::directory_iterator(parent.path()), {}), checked.ok() ? 1 : 0);
  // A valid stream lacks a backup's digest, so BackupImage() must refuse it as an invalid argument, not as damaged.
  const absl::Status backup = storage::BackupImage(stream, /*skip_hash_check=*/false).status();
  KEEL_CHECK(!checked.ok() || absl::IsInvalidArgument(backup)) << backup;
  if (!checked.ok()) return false;
  KEEL_CHECK(StreamOf(parent / "snapshot") == stream);
  return true;
}

std::vector<std::string> Seeds() {
  const TempDir dir;
  const std::string empty = StreamOf(dir.path());
  std::ofstream(dir / "000012.sst") << std::string(300, 't');
  std::ofstream(dir / "CURRENT") << "MANIFEST-000005\n";
  std::ofstream(dir / "LOCK").flush();
  std::ofstream(dir / "MANIFEST-000005") << "manifest";
  const std::string files = StreamOf(dir.path());
  return {WithByte(0, files), WithByte(kRepairsChecksums, files), WithByte(kRepairsChecksums | kRepairsEnd, files),
          WithByte(kRepairsChecksums | kRepairsEnd, empty)};
}

}  // namespace snapshot_target

Target SnapshotStreamTarget() { return {"snapshot_stream", &snapshot_target::Seeds, &snapshot_target::Run}; }

}  // namespace keel::fuzz
