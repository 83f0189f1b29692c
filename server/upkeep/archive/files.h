#pragma once

// Reads and writes the files of an archive. Avoids mmap, with which a failing network file system would crash the
// process.

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "server/upkeep/archive/format.h"
#include "server/upkeep/archive/location.h"
#include "storage/disk.h"

namespace keel::server::archive {

// Passes at most `bytes_max` bytes to `sink`, and returns the size of the whole file.
absl::StatusOr<uint64_t> ReadPart(const std::string& path, uint64_t offset, uint64_t bytes_max, ChunkSink sink);
// Passes the file to `sink` in chunks, from `offset` to its end. It needs only read permission, and fails as
// storage/disk.h describes.
absl::Status ReadChunks(const std::string& path, uint64_t offset, ChunkSink sink);
absl::StatusOr<std::string> ReadFileBytes(const std::string& path);

// Reads a file's header and checks it against the file's name and size. Returns kDataLoss for damage, and
// kUnimplemented for a newer version.
absl::StatusOr<FileHeader> ReadHeader(const Location& dir, const FileName& name);
// Passes the plain body to `sink`, and returns the header with its hashes, which an encrypted file hides. Damage is
// kDataLoss, and may show only after the last chunk. Returns kPermissionDenied if no identity of `dir` fits.
absl::StatusOr<FileHeader> ReadBody(const Location& dir, const FileHeader& header, ChunkSink sink);
// Verifies the checksum of the body. If `dir` has identities, this also authenticates an encrypted file.
absl::Status CheckBody(const Location& dir, const FileHeader& header, absl::FunctionRef<void(size_t bytes)> on_read);
absl::StatusOr<Piece> ReadPiece(const Location& dir, const FileHeader& header);

// Writes a file with mode 0600 under a temporary name. Publish() syncs and renames it; otherwise the destructor removes
// it. Owned by one thread.
class PartialFile {
 public:
  // The temporary name is derived from `owner`, which must be unique in `dir`. A leftover file of that name is
  // replaced.
  static absl::StatusOr<std::unique_ptr<PartialFile>> Create(storage::Disk* disk, const std::string& dir,
                                                             const std::string& owner);
  ~PartialFile();
  PartialFile(const PartialFile&) = delete;
  PartialFile& operator=(const PartialFile&) = delete;

  absl::Status Append(std::string_view bytes);
  // Replaces the bytes of the first Append() by as many others.
  absl::Status OverwriteStart(std::string_view bytes);
  absl::Status Publish(const std::string& name);

 private:
  PartialFile(storage::Disk* disk, std::string dir, std::string path, std::unique_ptr<storage::DiskFile> file);

  storage::Disk& disk_;
  const std::string dir_;
  const std::string path_;
  const std::unique_ptr<storage::DiskFile> file_;
  uint64_t bytes_ = 0;
  std::string held_start_;  // An encrypted file must not be overwritten, so its first Append() waits for Publish().
  bool published_ = false;
};

// The owner of one job's temporary files in an archive. A copy of the data directory has the same id, and may write
// there at the same time, so the name also has a random part. Owned by one thread.
class PartialOwner {
 public:
  explicit PartialOwner(const std::string& job);

  // Returns the name for PartialFile::Create(). The first call that can list `dir` removes what the job has left there
  // in other processes. If one of those still runs, it writes that file again.
  const std::string& Claim(storage::Disk* disk, const std::string& dir);

 private:
  const std::string job_;
  const std::string name_;
  bool has_cleaned_ = false;
};

}  // namespace keel::server::archive
