#pragma once

// Reading and writing the files of an archive. Nothing is mapped into memory: a network file system that fails would
// end the process.

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "server/upkeep/archive/format.h"
#include "storage/disk.h"

namespace keel::server::archive {

using ChunkSink = absl::FunctionRef<absl::Status(std::string_view chunk)>;

// Passes the file to `sink` in chunks, from `offset` to its end. Needs no right to write. Errors as of storage/disk.h.
absl::Status ReadChunks(const std::string& path, uint64_t offset, ChunkSink sink);
absl::StatusOr<std::string> ReadFileBytes(const std::string& path);

// The header of the file `name` in `dir`, compared with the name and the size of the file.
// kDataLoss: damaged. kUnimplemented: of a newer version.
absl::StatusOr<FileHeader> ReadHeader(const std::string& dir, const FileName& name);
// Passes the body to `sink`. kDataLoss, after the last chunk: the checksum does not match.
absl::Status ReadBody(const std::string& dir, const FileHeader& header, ChunkSink sink);
absl::StatusOr<Piece> ReadPiece(const std::string& dir, const FileHeader& header);

// A file, with mode 0600, that gets its name when it is complete and durable. Without Publish() the destructor removes
// it. Owned by one thread.
class PartialFile {
 public:
  // `owner` tells the writers in `dir` apart; what the same owner left there earlier is replaced.
  static absl::StatusOr<std::unique_ptr<PartialFile>> Create(storage::Disk* disk, const std::string& dir,
                                                             const std::string& owner);
  ~PartialFile();
  PartialFile(const PartialFile&) = delete;
  PartialFile& operator=(const PartialFile&) = delete;

  absl::Status Append(std::string_view bytes);
  absl::Status OverwriteStart(std::string_view bytes) { return file_->Write(0, bytes); }
  absl::Status Publish(const std::string& name);

 private:
  PartialFile(storage::Disk* disk, std::string dir, std::string path, std::unique_ptr<storage::DiskFile> file);

  storage::Disk& disk_;
  const std::string dir_;
  const std::string path_;
  const std::unique_ptr<storage::DiskFile> file_;
  uint64_t bytes_ = 0;
  bool published_ = false;
};

}  // namespace keel::server::archive
