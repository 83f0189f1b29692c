#include "server/upkeep/archive/base_writer.h"

#include <sys/stat.h>

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/crc32c.h"
#include "base/status_macros.h"
#include "server/upkeep/archive/files.h"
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
    outcome.base = Write(*job->base);
    std::error_code ignored;  // The next start empties the scratch directory.
    std::filesystem::remove_all(job->base->checkpoint_dir, ignored);
  }
  if (job->retention.has_value() && !cancelled_) outcome.retention = PruneMember(options_.dir, *job->retention);
  absl::MutexLock lock(&mu_);
  outcome_ = std::move(outcome);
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

absl::StatusOr<FileHeader> BaseWriter::Write(const Base& base) const {
  const std::string dir = options_.command.empty() ? options_.dir : options_.spool_dir();
  KEEL_RETURN_IF_ERROR(storage::CreateDirs(dir));
  KEEL_ASSIGN_OR_RETURN(const auto reader, storage::SnapshotReader::Open(base.checkpoint_dir, storage::CheckStateFile));
  KEEL_RETURN_IF_ERROR(CheckRoom(dir, reader->total_bytes(), base.disk_room));
  KEEL_ASSIGN_OR_RETURN(const auto file,
                        PartialFile::Create(options_.disk, dir, absl::StrCat(IdText(options_.directory_id), "-base")));
  FileHeader header = base.header;
  KEEL_RETURN_IF_ERROR(file->Append(EncodeHeader(header)));
  while (true) {
    if (cancelled_) return absl::CancelledError("the member stops");
    KEEL_ASSIGN_OR_RETURN(const std::string chunk, reader->Next(kBaseChunkBytes));
    if (chunk.empty()) break;
    header.body_bytes += chunk.size();
    header.body_checksum = ExtendCrc32c(header.body_checksum, chunk);
    KEEL_RETURN_IF_ERROR(file->Append(chunk));
  }
  KEEL_RETURN_IF_ERROR(file->OverwriteStart(EncodeHeader(header)));
  KEEL_RETURN_IF_ERROR(file->Publish(FileName::Of(header).ToString()));
  return header;
}

}  // namespace keel::server::archive
