#include "server/upkeep/archive/spool_encryption.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "server/upkeep/archive/shell/shell_command.h"
#include "storage/encryption/data_file.h"

namespace keel::server::archive {
namespace {

constexpr uint64_t kDecryptStepBytes = 1U << 20;
// A larger copy is kept for the next attempt, so that a command that keeps failing does not keep the disk busy.
constexpr uint64_t kRepeatedCopyBytesMax = 64U << 20;

absl::Status WriteDecryptedCopy(storage::Disk& disk, const std::string& from, const std::string& to,
                                const std::atomic<bool>& cancelled) {
  KEEL_RETURN_IF_ERROR(disk.CreateDir(storage::ParentOf(to)));
  KEEL_RETURN_IF_ERROR(storage::RemoveFile(disk, to));
  KEEL_ASSIGN_OR_RETURN(const auto copy, disk.Create(to));
  uint64_t end = 0;
  return ReadChunks(from, 0, [&](std::string_view chunk) {
    return cancelled ? absl::CancelledError("the member stops")
                     : copy->Write(std::exchange(end, end + chunk.size()), chunk);
  });
}

bool HasSize(storage::Disk& disk, const std::string& path, uint64_t bytes) {
  const auto file = disk.Open(path);
  return file.ok() && (*file)->Size().value_or(0) == bytes;
}

}  // namespace

absl::StatusOr<uint64_t> ReadDecrypted(const std::string& path, uint64_t offset, uint64_t bytes_max, ChunkSink sink) {
  const auto failure = [](const absl::Status& status) {
    return storage::IsDeviceError(status) ? absl::DataLossError(status.message()) : status;
  };
  const auto file = storage::DataFile::Open(storage::Disk::Real(), path);
  if (!file.ok()) return failure(file.status());
  KEEL_ASSIGN_OR_RETURN(const uint64_t size, (*file)->Size());
  const uint64_t end = offset + std::min(bytes_max, size - std::min(size, offset));
  for (std::string chunk; offset < end; offset += chunk.size()) {
    chunk.resize(std::min(end - offset, kDecryptStepBytes));
    const absl::StatusOr<size_t> got = (*file)->Read(offset, chunk.size(), chunk.data());
    if (!got.ok()) return failure(got.status());
    if (*got < chunk.size()) return absl::DataLossError(absl::StrCat(path, " became shorter while it was read"));
    KEEL_RETURN_IF_ERROR(sink(chunk));
  }
  return size;
}

absl::Status RunCommandOnCopy(const ArchiverOptions& options, const std::string& name,
                              const std::atomic<bool>& cancelled) {
  // The copy has the name of the original, for commands such as `cp %p DIR`. A start empties its directory.
  const std::string relative = absl::StrCat(kSpoolName, "/outgoing/", name);
  const std::string copy = absl::StrCat(options.data_dir, "/", relative);
  const std::string spooled = absl::StrCat(options.spool_dir(), "/", name);
  KEEL_ASSIGN_OR_RETURN(std::string text, ExpandCommand(options.command, relative, name));
  KEEL_ASSIGN_OR_RETURN(const uint64_t size,
                        ReadDecrypted(spooled, 0, 0, [](std::string_view) { return absl::OkStatus(); }));
  absl::Status status;
  if (!HasSize(*options.disk, copy, size)) status = WriteDecryptedCopy(*options.disk, spooled, copy, cancelled);
  if (status.ok()) {
    status = RunShellCommand({.text = std::move(text),
                              .working_dir = options.data_dir,
                              .timeout = options.command_timeout + absl::Seconds(size >> 20)},
                             cancelled);
    if (!status.ok() && !cancelled && size > kRepeatedCopyBytesMax) return status;
  }
  options.disk->Remove(copy).IgnoreError();
  return status;
}

}  // namespace keel::server::archive
