#include "server/upkeep/archive/files.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <limits>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "base/crc32c.h"
#include "base/random.h"
#include "base/status_macros.h"
#include "server/upkeep/archive/body_codec.h"
#include "server/upkeep/archive/spool_encryption.h"
#include "storage/encryption/data_file.h"
#include "storage/encryption/envelope.h"

namespace keel::server::archive {
namespace {

constexpr uint64_t kChunkBytes = 1u << 20;
constexpr uint64_t kUnsyncedBytesMax = 32u << 20;
// Nearly every header fits into a first read of this size.
constexpr uint64_t kUsualHeaderBytes = 1024;

}  // namespace

absl::StatusOr<uint64_t> ReadPart(const std::string& path, uint64_t offset, uint64_t bytes_max, ChunkSink sink) {
  if (storage::KeysFor(path) != nullptr) return ReadDecrypted(path, offset, bytes_max, sink);
  const int fd = open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
  struct stat found = {};
  if (fd < 0) {
    const int error = errno;
    // Such a name must not pass for that of a file which the retention has just removed.
    if (error == ENOENT && lstat(path.c_str(), &found) == 0 && S_ISLNK(found.st_mode))
      return absl::DataLossError("the file is a link to nothing");
    return storage::ErrnoStatus(error, absl::StrCat("open ", path));
  }
  const absl::Cleanup close_file = [fd] { close(fd); };
  if (fstat(fd, &found) != 0) return storage::ErrnoStatus(errno, absl::StrCat("stat ", path));
  if (!S_ISREG(found.st_mode)) return absl::DataLossError("not a regular file");
  const auto size = static_cast<uint64_t>(found.st_size);
  uint64_t left = std::min(bytes_max, size - std::min(size, offset));
  std::string buffer(std::min(left, kChunkBytes), '\0');
  while (left > 0) {
    const ssize_t got = pread(fd, buffer.data(), std::min<uint64_t>(left, buffer.size()), static_cast<off_t>(offset));
    if (got < 0 && errno == EINTR) continue;
    if (got < 0 && errno == EIO) return absl::DataLossError(absl::StrCat("input/output error at offset ", offset));
    if (got < 0) return storage::ErrnoStatus(errno, absl::StrCat("read ", path));
    if (got == 0) break;
    KEEL_RETURN_IF_ERROR(sink(std::string_view(buffer.data(), static_cast<size_t>(got))));
    offset += static_cast<uint64_t>(got);
    left -= static_cast<uint64_t>(got);
  }
  return size;
}

namespace {

absl::StatusOr<FileHeader> ReadHeaderWithin(const Location& dir, const FileName& name, uint64_t bytes_max) {
  std::string start;
  KEEL_ASSIGN_OR_RETURN(const uint64_t size, dir.Read(name.ToString(), 0, bytes_max, AppendTo(&start)));
  if (start.starts_with(storage::kEnvelopeMagic)) {
    return absl::DataLossError(
        "the file is still under the key of the data directory from which it was copied; restore from a folder with "
        "that --encryption-key-file, or remove the file");
  }
  std::string_view rest = start;
  KEEL_ASSIGN_OR_RETURN(FileHeader header, TakeHeader(&rest));
  const uint64_t expected = start.size() - rest.size() + header.body_bytes;
  if (size != expected) return absl::DataLossError(absl::StrCat("the file has ", size, " bytes instead of ", expected));
  return header;
}

// Passes the body to `sink` as it is stored, and verifies its checksum.
absl::Status ReadStoredBody(const Location& dir, const FileHeader& header, ChunkSink sink) {
  uint32_t checksum = 0;
  const auto take = [&](std::string_view chunk) {
    checksum = ExtendCrc32c(checksum, chunk);
    return sink(chunk);
  };
  KEEL_RETURN_IF_ERROR(
      dir.Read(FileName::Of(header).ToString(), EncodeHeader(header).size(), header.body_bytes + 1, take).status());
  if (checksum != header.body_checksum) return absl::DataLossError("the checksum of the contents does not match");
  return absl::OkStatus();
}

}  // namespace

absl::Status ReadChunks(const std::string& path, uint64_t offset, ChunkSink sink) {
  return ReadPart(path, offset, std::numeric_limits<uint64_t>::max(), sink).status();
}

absl::StatusOr<std::string> ReadFileBytes(const std::string& path) {
  std::string bytes;
  KEEL_RETURN_IF_ERROR(ReadChunks(path, 0, AppendTo(&bytes)));
  return bytes;
}

absl::StatusOr<FileHeader> ReadHeader(const Location& dir, const FileName& name) {
  absl::StatusOr<FileHeader> header = ReadHeaderWithin(dir, name, kUsualHeaderBytes);
  if (absl::IsDataLoss(header.status())) header = ReadHeaderWithin(dir, name, kHeaderBytesMax);
  if (header.ok() && FileName::Of(*header) != name) {
    return absl::DataLossError(absl::StrCat("the file holds ", FileName::Of(*header).ToString()));
  }
  return header;
}

absl::StatusOr<FileHeader> ReadBody(const Location& dir, const FileHeader& header, ChunkSink sink) {
  if (!header.is_encrypted) {
    KEEL_RETURN_IF_ERROR(ReadStoredBody(dir, header, sink));
    return header;
  }
  BodyDecryptor decryptor(header, dir.options().identities);
  absl::Status decrypted;
  KEEL_RETURN_IF_ERROR(ReadStoredBody(dir, header, [&](std::string_view stored) {
    if (decrypted.ok()) decrypted = decryptor.Append(stored, sink);
    // A damaged wrapped key looks like a wrong identity. Reading on lets the checksum tell them apart.
    return absl::IsPermissionDenied(decrypted) ? absl::OkStatus() : decrypted;
  }));
  if (decrypted.ok()) return decryptor.Finish(sink);
  return absl::PermissionDeniedError(absl::StrCat(FileName::Of(header).ToString(), " of the member ",
                                                  header.origin.member_name, ": ", decrypted.message()));
}

absl::Status CheckBody(const Location& dir, const FileHeader& header, absl::FunctionRef<void(size_t bytes)> on_read) {
  const auto count = [on_read](std::string_view chunk) {
    on_read(chunk.size());
    return absl::OkStatus();
  };
  return dir.options().identities.empty() ? ReadStoredBody(dir, header, count) : ReadBody(dir, header, count).status();
}

absl::StatusOr<Piece> ReadPiece(const Location& dir, const FileHeader& header) {
  std::string body;
  KEEL_ASSIGN_OR_RETURN(const FileHeader complete, ReadBody(dir, header, AppendTo(&body)));
  return DecodePiece(complete, body);
}

PartialFile::PartialFile(storage::Disk* disk, std::string dir, std::string path,
                         std::unique_ptr<storage::DiskFile> file)
    : disk_(*disk), dir_(std::move(dir)), path_(std::move(path)), file_(std::move(file)) {}

absl::StatusOr<std::unique_ptr<PartialFile>> PartialFile::Create(storage::Disk* disk, const std::string& dir,
                                                                 const std::string& owner) {
  std::string path = absl::StrCat(dir, "/.", owner, ".partial");
  disk->Remove(path).IgnoreError();  // If the removal fails, Create() reports the error.
  KEEL_ASSIGN_OR_RETURN(std::unique_ptr<storage::DiskFile> file, storage::DataFile::Create(*disk, path));
  return std::unique_ptr<PartialFile>(new PartialFile(disk, dir, std::move(path), std::move(file)));
}

PartialFile::~PartialFile() {
  if (!published_) disk_.Remove(path_).IgnoreError();
}

absl::Status PartialFile::Append(std::string_view bytes) {
  if (bytes_ == 0 && storage::EncryptsAt(path_)) {
    held_start_ = bytes;
  } else {
    KEEL_RETURN_IF_ERROR(file_->Write(bytes_, bytes));
  }
  bytes_ += bytes.size();
  // Syncs every kUnsyncedBytesMax, because one huge sync would stall the Raft log on the same disk.
  const bool is_sync_due = bytes_ / kUnsyncedBytesMax != (bytes_ - bytes.size()) / kUnsyncedBytesMax;
  return is_sync_due ? file_->Sync() : absl::OkStatus();
}

absl::Status PartialFile::OverwriteStart(std::string_view bytes) {
  if (held_start_.empty()) return file_->Write(0, bytes);
  if (bytes.size() != held_start_.size()) return absl::InternalError("the header of a file has changed its length");
  held_start_ = bytes;
  return absl::OkStatus();
}

absl::Status PartialFile::Publish(const std::string& name) {
  if (!held_start_.empty()) KEEL_RETURN_IF_ERROR(file_->Write(0, held_start_));
  KEEL_RETURN_IF_ERROR(file_->Sync());
  KEEL_RETURN_IF_ERROR(disk_.Rename(path_, absl::StrCat(dir_, "/", name)));
  published_ = true;
  return disk_.SyncDir(dir_);
}

PartialOwner::PartialOwner(const std::string& job)
    : job_(job), name_(absl::StrCat(job, ".", IdText(Random::EntropySeed()))) {}

const std::string& PartialOwner::Claim(storage::Disk* disk, const std::string& dir) {
  if (has_cleaned_) return name_;
  const absl::StatusOr<std::vector<std::string>> names = disk->List(dir);
  has_cleaned_ = names.ok();
  if (!names.ok()) return name_;
  const std::string prefix = absl::StrCat(".", job_, ".");
  for (const std::string& name : *names) {
    if (name.starts_with(prefix) && name.ends_with(".partial"))
      disk->Remove(absl::StrCat(dir, "/", name)).IgnoreError();
  }
  return name_;
}

}  // namespace keel::server::archive
