#include "server/upkeep/archive/uploader.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/log.h"
#include "base/status_macros.h"
#include "server/upkeep/archive/files.h"
#include "server/upkeep/archive/shell/shell_command.h"
#include "server/upkeep/archive/spool_encryption.h"
#include "storage/encryption/keyring.h"

namespace keel::server::archive {
namespace {

uint64_t BytesOnDisk(const Uploader::File& file) {
  constexpr uint64_t kBlockBytes = 4096;
  return file.name.kind == FileKind::kPiece ? (file.bytes + kBlockBytes - 1) / kBlockBytes * kBlockBytes : 0;
}

}  // namespace

Uploader::Uploader(ArchiverOptions options)
    : options_(std::move(options)), retry_("store a file in the archive", absl::Seconds(5)) {}

void Uploader::Add(const File& file) {
  absl::MutexLock lock(&mu_);
  const auto earlier =
      std::find_if(files_.rbegin(), files_.rend(), [this, &file](const File& other) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
        return other.name.sequence < file.name.sequence || other.name.sequence <= paused_after_;
      });
  files_.insert(earlier.base(), file);
  piece_bytes_ += BytesOnDisk(file);
  if (file.name.kind == FileKind::kBase) ++bases_;
  changes_.insert(file.oldest_change);
}

void Uploader::PauseAfter(uint64_t sequence) {
  absl::MutexLock lock(&mu_);
  paused_after_ = sequence;
}

Uploader::Backlog Uploader::backlog() const {
  absl::MutexLock lock(&mu_);
  return {.files = files_.size(),
          .piece_bytes = piece_bytes_,
          .has_base = bases_ > 0,
          .oldest_change = changes_.empty() ? absl::InfiniteFuture() : *changes_.begin()};
}

void Uploader::Poll() {
  while (!cancelled_ && retry_.IsDue(options_.clock->Now())) {
    File file;
    {
      absl::MutexLock lock(&mu_);
      if (files_.empty() || files_.front().name.sequence > paused_after_) return;
      file = files_.front();
    }
    const absl::Status stored = Store(file);
    if (cancelled_) return;
    retry_.Record(
        stored.ok() ? stored : absl::UnavailableError(absl::StrCat(file.name.ToString(), ": ", stored.message())),
        options_.clock->Now());
    if (!stored.ok()) return;
    absl::MutexLock lock(&mu_);
    files_.pop_front();
    piece_bytes_ -= BytesOnDisk(file);
    if (file.name.kind == FileKind::kBase) --bases_;
    changes_.erase(changes_.find(file.oldest_change));
  }
}

absl::Status Uploader::Store(const File& file) {
  const std::string name = file.name.ToString();
  const std::string path = absl::StrCat(options_.spool_dir(), "/", name);
  if (access(path.c_str(), F_OK) != 0 && errno == ENOENT) {
    KEEL_LOG_ERROR("a file has vanished before it was archived; a new base snapshot closes the gap", {{"file", path}});
    lost_ = true;
    return absl::OkStatus();
  }
  if (archive_.is_bucket()) {
    KEEL_RETURN_IF_ERROR(archive_.Upload(name, [&](ChunkSink sink) { return ReadChunks(path, 0, sink); }));
  } else if (options_.command.empty()) {
    KEEL_RETURN_IF_ERROR(MoveToDirectory(name));
    const std::string previous = std::exchange(last_stored_, absl::StrCat(options_.dir, "/", name));
    if (access(previous.c_str(), F_OK) != 0) is_in_doubt_ = true;
  } else if (storage::KeysFor(path) != nullptr) {
    KEEL_RETURN_IF_ERROR(RunCommandOnCopy(options_, name, cancelled_));
  } else {
    // Passes a relative path, which needs no shell quoting whatever the data directory is called.
    KEEL_ASSIGN_OR_RETURN(std::string text, ExpandCommand(options_.command, absl::StrCat(kSpoolName, "/", name), name));
    KEEL_RETURN_IF_ERROR(RunShellCommand({.text = std::move(text),
                                          .working_dir = options_.data_dir,
                                          .timeout = options_.command_timeout + absl::Seconds(file.bytes >> 20)},
                                         cancelled_));
  }
  // The removal is synced, so that old files are not uploaded again after a power failure.
  const absl::Status removed = options_.disk->Remove(path);
  return removed.ok() || absl::IsNotFound(removed) ? options_.disk->SyncDir(options_.spool_dir()) : removed;
}

absl::Status Uploader::MoveToDirectory(const std::string& name) {
  KEEL_RETURN_IF_ERROR(archive_.CheckMounted());
  KEEL_RETURN_IF_ERROR(storage::CreateDirs(options_.dir));
  const std::string path = absl::StrCat(options_.spool_dir(), "/", name);
  // Tries a rename first, which avoids the copy within one file system. An encrypted spool needs the copy.
  if (storage::KeysFor(path) == nullptr && options_.disk->Rename(path, absl::StrCat(options_.dir, "/", name)).ok()) {
    return options_.disk->SyncDir(options_.dir);
  }
  KEEL_ASSIGN_OR_RETURN(const std::unique_ptr<PartialFile> copy,
                        PartialFile::Create(options_.disk, options_.dir, owner_.Claim(options_.disk, options_.dir)));
  KEEL_RETURN_IF_ERROR(ReadChunks(path, 0, [&copy](std::string_view chunk) { return copy->Append(chunk); }));
  return copy->Publish(name);
}

}  // namespace keel::server::archive
