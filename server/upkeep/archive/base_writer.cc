#include "server/upkeep/archive/base_writer.h"

#include <sys/stat.h>

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "server/upkeep/archive/place_note.h"
#include "server/upkeep/archive/s3/objects.h"
#include "storage/snapshot/snapshot_stream.h"
#include "storage/state/file_check.h"

namespace keel::server::archive {
namespace {

constexpr size_t kBaseChunkBytes = 1u << 20;

bool IsOnSameFileSystem(const std::string& a, const std::string& b) {
  struct stat first = {};
  struct stat second = {};
  return stat(a.c_str(), &first) == 0 && stat(b.c_str(), &second) == 0 && first.st_dev == second.st_dev;
}

}  // namespace

BaseWriter::BaseWriter(ArchiverOptions options) : options_(std::move(options)) {}

void BaseWriter::Enqueue(Job job) {
  absl::MutexLock lock(&mu_);
  job_ = std::move(job);
}

std::optional<BaseWriter::Outcome> BaseWriter::TakeOutcome() {
  absl::MutexLock lock(&mu_);
  return std::exchange(outcome_, std::nullopt);
}

void BaseWriter::Poll() {
  std::optional<Job> job;
  {
    absl::MutexLock lock(&mu_);
    job.swap(job_);
  }
  if (!job.has_value()) return;
  Outcome outcome;
  if (job->base.has_value()) {
    outcome.base = archive_.is_bucket() ? Upload(*job->base) : Write(*job->base);
    std::error_code ignored;  // The next start empties the scratch directory.
    std::filesystem::remove_all(job->base->checkpoint_dir, ignored);
  }
  if (job->retention.has_value() && !cancelled_) outcome.retention = Prune(*job->retention);
  absl::MutexLock lock(&mu_);
  outcome_ = std::move(outcome);
}

absl::StatusOr<Pruned> BaseWriter::Prune(const RetentionRule& rule) {
  // A missing right would otherwise show only when the first file expires, days after the start.
  if (archive_.is_bucket() && options_.retention > absl::ZeroDuration() && !has_pruned_)
    KEEL_RETURN_IF_ERROR(archive_.ProbeRemoval());
  absl::StatusOr<Pruned> pruned = PruneMember(archive_, rule);
  has_pruned_ = pruned.ok();
  if (pruned.ok() && pruned->has_base() && !archive_.is_bucket())
    NotePlace(options_.dir, pruned->last_base, /*is_new=*/false);
  return pruned;
}

// Checks that a base of `bytes` fits into `dir`. On the member's own disk it may take only half of `disk_room`, to
// leave space for pieces and the member.
absl::Status BaseWriter::CheckRoom(const std::string& dir, uint64_t bytes, uint64_t disk_room) const {
  uint64_t room = options_.disk->FreeBytes(dir);
  if (IsOnSameFileSystem(dir, options_.data_dir)) room = std::min(room, disk_room / 2);
  if (bytes <= room) return absl::OkStatus();
  return absl::ResourceExhaustedError(
      absl::StrCat("a base snapshot takes ", bytes, " bytes, and ", dir, " can take only ", room));
}

absl::StatusOr<FileHeader> BaseWriter::Write(const Base& base) {
  const std::string dir = options_.command.empty() ? options_.dir : options_.spool_dir();
  KEEL_RETURN_IF_ERROR(archive_.CheckMounted());
  KEEL_RETURN_IF_ERROR(storage::CreateDirs(dir));
  KEEL_ASSIGN_OR_RETURN(const auto reader, storage::SnapshotReader::Open(base.checkpoint_dir, storage::CheckStateFile));
  const std::string& owner = owner_.Claim(options_.disk, dir);  // That may free the room.
  KEEL_RETURN_IF_ERROR(CheckRoom(dir, reader->total_bytes(), base.disk_room));
  KEEL_ASSIGN_OR_RETURN(const auto file, PartialFile::Create(options_.disk, dir, owner));
  KEEL_ASSIGN_OR_RETURN(const BodyEncoder encoder, BodyEncoder::Create(base.header, options_.recipients));
  KEEL_RETURN_IF_ERROR(file->Append(EncodeHeader(encoder.header())));
  const auto append = [&file](std::string_view chunk) { return file->Append(chunk); };
  KEEL_ASSIGN_OR_RETURN(FileHeader header, Encode(reader.get(), encoder, append));
  KEEL_RETURN_IF_ERROR(file->OverwriteStart(EncodeHeader(header)));
  const std::string name = FileName::Of(header).ToString();
  KEEL_RETURN_IF_ERROR(file->Publish(name));
  if (options_.command.empty()) NotePlace(dir, name, /*is_new=*/true);
  return header;
}

// An object's name and header depend on the checksum of its body, and cannot be changed after the upload has begun. So
// the checkpoint is encoded twice, first only for the checksum. That needs no copy on the member's disk.
absl::StatusOr<FileHeader> BaseWriter::Upload(const Base& base) const {
  KEEL_ASSIGN_OR_RETURN(const auto first, storage::SnapshotReader::Open(base.checkpoint_dir, storage::CheckStateFile));
  // The probe saves reading a large state again and again while the bucket is down.
  if (first->total_bytes() > s3::Upload::kPartBytes) KEEL_RETURN_IF_ERROR(archive_.ProbeUpload());
  KEEL_ASSIGN_OR_RETURN(const BodyEncoder encoder, BodyEncoder::Create(base.header, options_.recipients));
  const auto discard = [](std::string_view) { return absl::OkStatus(); };
  KEEL_ASSIGN_OR_RETURN(FileHeader header, Encode(first.get(), encoder, discard));
  KEEL_ASSIGN_OR_RETURN(const auto second, storage::SnapshotReader::Open(base.checkpoint_dir));
  const auto write = [&](ChunkSink sink) -> absl::Status {
    KEEL_RETURN_IF_ERROR(sink(EncodeHeader(header)));
    KEEL_ASSIGN_OR_RETURN(const FileHeader sent, Encode(second.get(), encoder, sink));
    return sent == header ? absl::OkStatus() : absl::AbortedError("the checkpoint has changed between two reads");
  };
  KEEL_RETURN_IF_ERROR(archive_.Upload(FileName::Of(header).ToString(), write));
  return header;
}

absl::StatusOr<FileHeader> BaseWriter::Encode(storage::SnapshotReader* reader, BodyEncoder encoder,
                                              ChunkSink sink) const {
  while (true) {
    if (cancelled_) return absl::CancelledError("the member stops");
    KEEL_ASSIGN_OR_RETURN(const std::string chunk, reader->Next(kBaseChunkBytes));
    if (chunk.empty()) break;
    KEEL_RETURN_IF_ERROR(encoder.Append(chunk, sink));
  }
  KEEL_RETURN_IF_ERROR(encoder.Finish(sink));
  return encoder.header();
}

}  // namespace keel::server::archive
