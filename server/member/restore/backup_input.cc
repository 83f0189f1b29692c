#include "server/member/restore/backup_input.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <limits>
#include <string_view>
#include <system_error>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "server/upkeep/archive/age/stream.h"
#include "server/upkeep/archive/s3/objects.h"
#include "storage/disk.h"
#include "storage/snapshot/backup_file.h"

namespace keel::server {
namespace {

namespace fs = std::filesystem;

constexpr char kStandardInput[] = "-";
constexpr size_t kCopyBytes = 1 << 20;

// Creates an unnamed temporary file. Returns -1 and sets errno on failure.
int OpenNameless(const std::string& dir) {
  const int fd = open(dir.c_str(), O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
  if (fd >= 0 || (errno != EOPNOTSUPP && errno != EISDIR)) return fd;
  std::string name = absl::StrCat(dir, "/.keel-backup-XXXXXX");
  const int named = mkostemp(name.data(), O_CLOEXEC);
  if (named >= 0) unlink(name.c_str());
  return named;
}

// Mapping by descriptor ensures that the mapped file is the one that was checked.
absl::StatusOr<std::unique_ptr<storage::MappedFile>> MapDescriptor(int fd) {
  return storage::MappedFile::Open(absl::StrCat("/proc/self/fd/", fd));
}

// A file, a pipe or standard input.
class LocalInput {
 public:
  explicit LocalInput(const std::string& path) : path_(path), name_(BackupName(path)) {}
  ~LocalInput() {
    if (fd_ >= 0) close(fd_);
  }
  LocalInput(const LocalInput&) = delete;
  LocalInput& operator=(const LocalInput&) = delete;

  absl::Status Open() {
    fd_ = path_ == kStandardInput ? fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 0) : open(path_.c_str(), O_RDONLY | O_CLOEXEC);
    if (fd_ < 0) return storage::ErrnoStatus(errno, absl::StrCat("open ", name_));
    if (fstat(fd_, &found_) != 0) return storage::ErrnoStatus(errno, absl::StrCat("stat ", name_));
    if (S_ISDIR(found_.st_mode)) return absl::InvalidArgumentError(absl::StrCat(name_, " is a directory"));
    if (isatty(fd_) != 1) return absl::OkStatus();
    return absl::InvalidArgumentError(absl::StrCat(name_, " is a terminal: name a file, or pipe the backup in"));
  }

  absl::Status Read(archive::ChunkSink sink) const {
    std::vector<char> buffer(kCopyBytes);
    while (true) {
      const ssize_t got = read(fd_, buffer.data(), buffer.size());
      if (got < 0 && errno == EINTR) continue;
      if (got < 0) return storage::ErrnoStatus(errno, absl::StrCat("read ", name_));
      if (got == 0) return absl::OkStatus();
      KEEL_RETURN_IF_ERROR(sink(std::string_view(buffer.data(), static_cast<size_t>(got))));
    }
  }

  int fd() const { return fd_; }
  bool is_file() const { return S_ISREG(found_.st_mode); }
  uint64_t size() const { return is_file() ? found_.st_size : 0; }

 private:
  const std::string path_;
  const std::string name_;
  int fd_ = -1;
  struct stat found_ = {};
};

// Passes the backup to `sink` as it is stored, and sets `*size` before it does.
absl::Status ReadStored(const std::string& path, uint64_t* size, archive::ChunkSink sink) {
  if (archive::s3::IsUrl(path)) {
    KEEL_ASSIGN_OR_RETURN(const archive::s3::Address object, archive::s3::ParseObject(path));
    archive::s3::Session session;
    return archive::s3::ReadObject(session, object, 0, std::numeric_limits<uint64_t>::max(), size, sink);
  }
  LocalInput input(path);
  KEEL_RETURN_IF_ERROR(input.Open());
  *size = input.size();
  return input.Read(sink);
}

}  // namespace

std::string BackupName(const std::string& path) { return path == kStandardInput ? "standard input" : path; }

bool BackupSource::is_streamed() const { return archive::s3::IsUrl(path) || !identity_files.empty(); }

absl::Status ReadBackup(const BackupSource& source, archive::ChunkSink sink) {
  KEEL_ASSIGN_OR_RETURN(const auto identities, archive::age::ReadIdentities(source.identity_files));
  archive::age::Decryptor decryptor(identities);
  const auto named = [&source](const absl::Status& status) {
    return status.ok() ? status
                       : absl::Status(status.code(), absl::StrCat(BackupName(source.path), ": ", status.message()));
  };
  uint64_t size = 0;
  uint64_t done = 0;
  const auto take = [&](std::string_view chunk) {
    if (source.progress) source.progress("reading", done, size);
    // A backup that lacks its identity is refused before all of it is downloaded.
    if (done == 0 && identities.empty()) KEEL_RETURN_IF_ERROR(named(storage::CheckUnpacked(chunk)));
    done += chunk.size();
    return named(identities.empty() ? sink(chunk) : decryptor.Append(chunk, sink));
  };
  KEEL_RETURN_IF_ERROR(ReadStored(source.path, &size, take));
  if (!identities.empty()) KEEL_RETURN_IF_ERROR(named(decryptor.Finish(sink)));
  if (source.progress) source.progress("reading", done, done);
  return absl::OkStatus();
}

BackupCopy::~BackupCopy() {
  if (fd_ >= 0) close(fd_);
}

absl::Status BackupCopy::Create() {
  if (fd_ >= 0) return absl::OkStatus();
  std::error_code error;
  fs::path dir = fs::absolute(dir_);
  while (!fs::is_directory(dir, error) && dir != dir.parent_path()) dir = dir.parent_path();
  dir_ = dir.string();
  fd_ = OpenNameless(dir_);
  return fd_ >= 0 ? absl::OkStatus()
                  : storage::ErrnoStatus(errno, absl::StrCat("make a file for ", name_, " in ", dir_));
}

absl::Status BackupCopy::Append(std::string_view bytes) {
  KEEL_RETURN_IF_ERROR(Create());
  while (!bytes.empty()) {
    const ssize_t put = write(fd_, bytes.data(), bytes.size());
    if (put < 0 && errno == EINTR) continue;
    if (put < 0) return storage::ErrnoStatus(errno, absl::StrCat("write a copy of ", name_, " in ", dir_));
    bytes.remove_prefix(static_cast<size_t>(put));
  }
  return absl::OkStatus();
}

absl::StatusOr<std::unique_ptr<storage::MappedFile>> BackupCopy::Map() {
  KEEL_RETURN_IF_ERROR(Create());
  return MapDescriptor(fd_);
}

absl::StatusOr<std::unique_ptr<storage::MappedFile>> OpenBackup(const BackupSource& source,
                                                                const std::string& spool_dir) {
  BackupCopy copy(BackupName(source.path), spool_dir);
  const auto append = [&copy](std::string_view chunk) { return copy.Append(chunk); };
  if (source.is_streamed()) {
    KEEL_RETURN_IF_ERROR(ReadBackup(source, append));
    return copy.Map();
  }
  LocalInput input(source.path);
  KEEL_RETURN_IF_ERROR(input.Open());
  if (input.is_file()) return MapDescriptor(input.fd());
  KEEL_RETURN_IF_ERROR(input.Read(append));
  return copy.Map();
}

}  // namespace keel::server
