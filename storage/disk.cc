#include "storage/disk.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <system_error>

#include "absl/strings/cord.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "storage/direct_appends.h"
#include "storage/volume_pin.h"

namespace keel::storage {
namespace {

constexpr char kNoRoomUrl[] = "keel/no-room";

class PosixFile final : public DiskFile {
 public:
  PosixFile(int fd, std::string path) : fd_(fd), path_(std::move(path)) {}
  ~PosixFile() override { ::close(fd_); }
  PosixFile(const PosixFile&) = delete;
  PosixFile& operator=(const PosixFile&) = delete;

  void Expect(Writes writes) override { appends_ = writes == Writes::kAtItsEnd ? DirectAppends::Open(fd_) : nullptr; }

  absl::Status Write(uint64_t offset, std::string_view bytes) override {
    if (appends_ != nullptr) {
      const absl::StatusOr<bool> written = appends_->Write(offset, bytes);
      if (!written.ok()) return WithPath(written.status());
      if (*written) return absl::OkStatus();
    }
    while (!bytes.empty()) {
      const ssize_t n = ::pwrite(fd_, bytes.data(), bytes.size(), static_cast<off_t>(offset));
      if (n < 0 && errno == EINTR) continue;
      if (n < 0) return ErrnoStatus(errno, absl::StrCat("write ", path_));
      bytes.remove_prefix(static_cast<size_t>(n));
      offset += static_cast<uint64_t>(n);
    }
    return absl::OkStatus();
  }

  absl::Status Sync() override {
    if (::fdatasync(fd_) != 0) return ErrnoStatus(errno, absl::StrCat("fdatasync ", path_));
    return absl::OkStatus();
  }

  absl::StatusOr<size_t> Read(uint64_t offset, size_t n, char* out) const override {
    size_t got = 0;
    while (got < n) {
      const ssize_t r = ::pread(fd_, out + got, n - got, static_cast<off_t>(offset + got));
      if (r < 0 && errno == EINTR) continue;
      if (r < 0) return ErrnoStatus(errno, absl::StrCat("read ", path_));
      if (r == 0) break;
      got += static_cast<size_t>(r);
    }
    return got;
  }

  absl::StatusOr<uint64_t> Size() const override {
    struct stat st;
    if (::fstat(fd_, &st) != 0) return ErrnoStatus(errno, absl::StrCat("stat ", path_));
    return static_cast<uint64_t>(st.st_size);
  }

  void DropCache() override { (void)::posix_fadvise(fd_, 0, 0, POSIX_FADV_DONTNEED); }

  // It asks for no times, because Linux would then have to update them at the next write.
  bool IsGoneFrom(const std::string& path, uint64_t bytes) const override {
    struct statx named;
    struct statx own;
    if (::statx(AT_FDCWD, path.c_str(), 0, STATX_INO | STATX_SIZE, &named) != 0)
      return errno == ENOENT || errno == ENOTDIR || IsErased(bytes);
    if (::statx(fd_, "", AT_EMPTY_PATH, STATX_INO, &own) != 0) return false;
    return named.stx_ino != own.stx_ino || named.stx_dev_major != own.stx_dev_major ||
           named.stx_dev_minor != own.stx_dev_minor || named.stx_size < bytes;
  }

  bool IsErased(uint64_t bytes) const override {
    struct statx own;
    return ::statx(fd_, "", AT_EMPTY_PATH, STATX_NLINK | STATX_SIZE, &own) == 0 &&
           (own.stx_nlink == 0 || own.stx_size < bytes);
  }

 private:
  absl::Status WithPath(const absl::Status& status) const {
    absl::Status named(status.code(), absl::StrCat(status.message(), " ", path_));
    status.ForEachPayload(
        [&named](absl::string_view url, const absl::Cord& payload) { named.SetPayload(url, payload); });
    return named;
  }

  const int fd_;
  const std::string path_;
  std::unique_ptr<DirectAppends> appends_;  // Null: writes go through the cache.
};

class PosixDisk final : public Disk {
 public:
  absl::Status CreateDir(const std::string& path) override {
    KEEL_RETURN_IF_ERROR(VolumePin::Check(path));
    if (::mkdir(path.c_str(), 0700) != 0) {
      if (errno != EEXIST) return ErrnoStatus(errno, absl::StrCat("create directory ", path));
      struct stat st;
      if (::stat(path.c_str(), &st) != 0) return ErrnoStatus(errno, absl::StrCat("stat ", path));
      if (!S_ISDIR(st.st_mode)) return ErrnoStatus(ENOTDIR, absl::StrCat("create directory ", path));
      return absl::OkStatus();
    }
    return SyncDir(ParentOf(path));
  }

  absl::StatusOr<std::vector<std::string>> List(const std::string& dir) const override {
    DIR* const stream = ::opendir(dir.c_str());
    if (stream == nullptr) return ErrnoStatus(errno, absl::StrCat("list ", dir));
    std::vector<std::string> names;
    errno = 0;
    while (const dirent* const entry = ::readdir(stream)) {
      const std::string name = entry->d_name;
      if (name != "." && name != "..") names.push_back(name);
    }
    const int error = errno;
    ::closedir(stream);
    if (error != 0) return ErrnoStatus(error, absl::StrCat("list ", dir));
    std::sort(names.begin(), names.end());
    return names;
  }

  absl::StatusOr<std::unique_ptr<DiskFile>> Create(const std::string& path) override {
    return OpenWith(path, O_RDWR | O_CREAT | O_EXCL, "create ");
  }
  absl::StatusOr<std::unique_ptr<DiskFile>> Open(const std::string& path) override {
    return OpenWith(path, O_RDWR, "open ");
  }

  absl::Status Rename(const std::string& from, const std::string& to) override {
    KEEL_RETURN_IF_ERROR(VolumePin::Check(to));
    if (::rename(from.c_str(), to.c_str()) != 0) return ErrnoStatus(errno, absl::StrCat("rename ", from, " to ", to));
    return absl::OkStatus();
  }

  absl::Status Remove(const std::string& path) override {
    KEEL_RETURN_IF_ERROR(VolumePin::Check(path));
    if (::unlink(path.c_str()) != 0) return ErrnoStatus(errno, absl::StrCat("remove ", path));
    return absl::OkStatus();
  }

  absl::Status SyncDir(const std::string& dir) override {
    const int fd = ::open(dir.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return ErrnoStatus(errno, absl::StrCat("open ", dir));
    const int error = ::fsync(fd) == 0 ? 0 : errno;
    ::close(fd);
    if (error != 0) return ErrnoStatus(error, absl::StrCat("fsync ", dir));
    return absl::OkStatus();
  }
  uint64_t FreeBytes(const std::string& dir) const override {
    struct statvfs disk;
    if (::statvfs(dir.c_str(), &disk) != 0 || disk.f_blocks == 0) return Disk::FreeBytes(dir);
    return uint64_t{disk.f_bavail} * disk.f_frsize;  // For who has no privileges.
  }

 private:
  static absl::StatusOr<std::unique_ptr<DiskFile>> OpenWith(const std::string& path, int flags, const char* verb) {
    KEEL_RETURN_IF_ERROR(VolumePin::Check(path));
    const int fd = ::open(path.c_str(), flags | O_CLOEXEC, 0600);
    if (fd < 0) return ErrnoStatus(errno, absl::StrCat(verb, path));
    return std::make_unique<PosixFile>(fd, path);
  }
};

}  // namespace

Disk& Disk::Real() {
  static auto* const disk = new PosixDisk;
  return *disk;
}

absl::Status CreateDirs(const std::string& path) {
  for (size_t slash = path.find('/', 1); slash != std::string::npos; slash = path.find('/', slash + 1)) {
    const std::string above = path.substr(0, slash);
    struct stat st;
    if (::stat(above.c_str(), &st) != 0) KEEL_RETURN_IF_ERROR(Disk::Real().CreateDir(above));
  }
  return Disk::Real().CreateDir(path);
}

absl::Status ErrnoStatus(int error, const std::string& what) {
  absl::StatusCode code = absl::StatusCode::kInternal;
  switch (error) {
    case ENOSPC:
    case EDQUOT:
    case EFBIG:
    case EMFILE:
    case ENFILE:
      code = absl::StatusCode::kResourceExhausted;
      break;
    case EACCES:
    case EPERM:
    case EROFS:
      code = absl::StatusCode::kPermissionDenied;
      break;
    case ENOENT:
      code = absl::StatusCode::kNotFound;
      break;
    case EEXIST:
      code = absl::StatusCode::kAlreadyExists;
      break;
    default:
      break;
  }
  absl::Status status(code, absl::StrCat(what, ": ", std::generic_category().message(error)));
  if (IsNoRoom(error)) status.SetPayload(kNoRoomUrl, absl::Cord());
  return status;
}

bool IsNoRoom(int error) { return error == ENOSPC || error == EDQUOT; }
bool IsNoRoom(const absl::Status& status) { return !status.ok() && status.GetPayload(kNoRoomUrl).has_value(); }

absl::StatusOr<std::string> ReadWhole(const DiskFile& file) {
  KEEL_ASSIGN_OR_RETURN(const uint64_t size, file.Size());
  std::string bytes(size, '\0');
  KEEL_ASSIGN_OR_RETURN(const size_t got, file.Read(0, bytes.size(), bytes.data()));
  bytes.resize(got);
  return bytes;
}

absl::StatusOr<std::string> ReadWhole(Disk& disk, const std::string& path) {
  KEEL_ASSIGN_OR_RETURN(const std::unique_ptr<DiskFile> file, disk.Open(path));
  return ReadWhole(*file);
}

bool IsDeviceError(const absl::Status& status) { return absl::StrContains(status.message(), std::strerror(EIO)); }

std::string ParentOf(const std::string& path) {
  const size_t end = path.find_last_not_of('/');
  const size_t slash = end == std::string::npos ? std::string::npos : path.rfind('/', end);
  if (slash == std::string::npos) return ".";
  return slash == 0 ? "/" : path.substr(0, slash);
}

absl::Status ReplaceFile(Disk& disk, const std::string& path, std::string_view content) {
  const std::string temporary = path + ".tmp";
  const absl::Status written = WithRoom(disk, ParentOf(path), [&]() -> absl::Status {
    if (absl::Status removed = disk.Remove(temporary); !removed.ok() && !absl::IsNotFound(removed)) return removed;
    KEEL_ASSIGN_OR_RETURN(const std::unique_ptr<DiskFile> file, disk.Create(temporary));
    KEEL_RETURN_IF_ERROR(file->Write(0, content));
    return file->Sync();
  });
  KEEL_RETURN_IF_ERROR(written);
  KEEL_RETURN_IF_ERROR(disk.Rename(temporary, path));
  return disk.SyncDir(ParentOf(path));
}

absl::Status RemoveFile(Disk& disk, const std::string& path) {
  const absl::Status removed = disk.Remove(path);
  if (absl::IsNotFound(removed)) return absl::OkStatus();
  return removed.ok() ? disk.SyncDir(ParentOf(path)) : removed;
}

}  // namespace keel::storage
