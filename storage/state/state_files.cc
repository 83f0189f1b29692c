#include "storage/state/state_files.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <limits>
#include <system_error>
#include <utility>

#include "storage/volume_pin.h"

namespace keel::storage {
namespace {

using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;

// Recognises an error by the end of its text, because the status does not keep the errno.
bool HasErrno(const IOStatus& status, int error) {
  return status.IsIOError() && status.ToString().ends_with(std::generic_category().message(error));
}

// Converts every error that means a lack of space into RocksDB's NoSpace.
IOStatus WithNoSpace(IOStatus status) {
  return !status.IsNoSpace() && HasErrno(status, EDQUOT) ? IOStatus::NoSpace(status.ToString()) : std::move(status);
}

// Runs `open`, and retries it for as long as the disk awaits rights, descriptors, or the file's own, writable volume.
template <typename Open>
IOStatus UntilMended(Disk& disk, const std::string& path, const Open& open) {
  IOStatus status = open();
  const auto is_cause = [&status](int error) { return HasErrno(status, error); };
  while (!status.ok() &&
         (std::ranges::any_of(std::array{EACCES, EPERM, EMFILE, ENFILE, EROFS}, is_cause) ||
          !VolumePin::Check(path).ok()) &&
         disk.AwaitMending(status.ToString()))
    status = open();
  return status;
}

// Runs `step`, and retries it after a full-disk error once space is freed. `step` must be idempotent.
template <typename Step>
IOStatus Patiently(Disk& disk, const std::string& path, const Step& step) {
  IOStatus status = WithNoSpace(step());
  while (status.IsNoSpace() && disk.MakeRoom(path)) status = WithNoSpace(step());
  return status;
}

// Runs `step`, which changes the file `path` by its name, unless that name now leads to another volume.
template <typename Step>
IOStatus OnOwnVolume(const std::string& path, const Step& step) {
  const absl::Status pinned = VolumePin::Check(path);
  return pinned.ok() ? step() : IOStatus::IOError(std::string(pinned.message()));
}

// A file that RocksDB appends to. Every write names its offset, so that a partial write can be repeated.
class StateFile final : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  // If `disk` is null, a write fails at once when there is no free space.
  StateFile(std::unique_ptr<rocksdb::FSWritableFile> file, Disk* disk, std::string path)
      : FSWritableFileOwnerWrapper(std::move(file)), disk_(disk), path_(std::move(path)) {}

  IOStatus Append(const rocksdb::Slice& data, const IOOptions& options, IODebugContext* context) override {
    const auto write = [&] { return target()->PositionedAppend(data, end_, options, context); };
    IOStatus status = disk_ == nullptr ? WithNoSpace(write()) : Patiently(*disk_, path_, write);
    if (status.ok()) end_ += data.size();
    return status;
  }
  IOStatus Append(const rocksdb::Slice& data, const IOOptions& options, const rocksdb::DataVerificationInfo& /*info*/,
                  IODebugContext* context) override {
    return Append(data, options, context);
  }
  IOStatus Truncate(uint64_t size, const IOOptions& options, IODebugContext* context) override {
    end_ = size;
    return target()->Truncate(size, options, context);
  }
  // A failed sync is not repeated, because the state of the file is unknown afterwards.
  IOStatus Sync(const IOOptions& options, IODebugContext* context) override {
    return WithNoSpace(target()->Sync(options, context));
  }
  IOStatus Fsync(const IOOptions& options, IODebugContext* context) override {
    return WithNoSpace(target()->Fsync(options, context));
  }

 private:
  Disk* const disk_;
  const std::string path_;
  uint64_t end_ = 0;
};

}  // namespace

void StateFiles::ExpectCompacted(const std::string& path) {
  absl::MutexLock lock(&mu_);
  compacted_.insert(path);
}

IOStatus StateFiles::NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                     std::unique_ptr<rocksdb::FSWritableFile>* file, IODebugContext* context) {
  bool is_compacted;
  {
    absl::MutexLock lock(&mu_);
    is_compacted = compacted_.erase(path) > 0;
  }
  std::unique_ptr<rocksdb::FSWritableFile> created;
  const auto create = [&] {
    return UntilMended(disk_, path, [&] {
      return OnOwnVolume(path, [&] { return target()->NewWritableFile(path, options, &created, context); });
    });
  };
  IOStatus status = is_compacted ? WithNoSpace(create()) : Patiently(disk_, path, create);
  if (status.ok()) *file = std::make_unique<StateFile>(std::move(created), is_compacted ? nullptr : &disk_, path);
  return status;
}

IOStatus StateFiles::NewRandomAccessFile(const std::string& path, const rocksdb::FileOptions& options,
                                         std::unique_ptr<rocksdb::FSRandomAccessFile>* file, IODebugContext* context) {
  return UntilMended(disk_, path, [&] { return target()->NewRandomAccessFile(path, options, file, context); });
}

IOStatus StateFiles::CreateDir(const std::string& path, const IOOptions& options, IODebugContext* context) {
  return Patiently(disk_, path, [&] { return target()->CreateDir(path, options, context); });
}

IOStatus StateFiles::CreateDirIfMissing(const std::string& path, const IOOptions& options, IODebugContext* context) {
  return Patiently(disk_, path, [&] { return target()->CreateDirIfMissing(path, options, context); });
}

IOStatus StateFiles::RenameFile(const std::string& from, const std::string& to, const IOOptions& options,
                                IODebugContext* context) {
  const auto rename = [&] { return target()->RenameFile(from, to, options, context); };
  return Patiently(disk_, to, [&] { return OnOwnVolume(to, rename); });
}

IOStatus StateFiles::DeleteFile(const std::string& path, const IOOptions& options, IODebugContext* context) {
  return OnOwnVolume(path, [&] { return target()->DeleteFile(path, options, context); });
}

IOStatus StateFiles::LinkFile(const std::string& from, const std::string& to, const IOOptions& options,
                              IODebugContext* context) {
  const auto link = [&] { return target()->LinkFile(from, to, options, context); };
  return Patiently(disk_, to, [&] { return OnOwnVolume(from, link); });
}

IOStatus StateFiles::GetFreeSpace(const std::string& path, const IOOptions& options, uint64_t* bytes,
                                  IODebugContext* context) {
  IOStatus status = target()->GetFreeSpace(path, options, bytes, context);
  if (status.ok()) *bytes = std::min(*bytes, disk_.FreeBytes(path));
  return status;
}

}  // namespace keel::storage
