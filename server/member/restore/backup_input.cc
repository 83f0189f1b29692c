#include "server/member/restore/backup_input.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <string_view>
#include <system_error>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "storage/disk.h"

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

absl::Status CopyAll(int from, const std::string& from_name, int to, const std::string& dir) {
  std::vector<char> buffer(kCopyBytes);
  while (true) {
    const ssize_t got = read(from, buffer.data(), buffer.size());
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) return storage::ErrnoStatus(errno, absl::StrCat("read ", from_name));
    if (got == 0) return absl::OkStatus();
    for (std::string_view left(buffer.data(), static_cast<size_t>(got)); !left.empty();) {
      const ssize_t put = write(to, left.data(), left.size());
      if (put < 0 && errno == EINTR) continue;
      if (put < 0) return storage::ErrnoStatus(errno, absl::StrCat("write a copy of ", from_name, " in ", dir));
      left.remove_prefix(static_cast<size_t>(put));
    }
  }
}

}  // namespace

std::string BackupName(const std::string& path) { return path == kStandardInput ? "standard input" : path; }

absl::StatusOr<std::unique_ptr<storage::MappedFile>> OpenBackup(const std::string& path, const std::string& spool_dir) {
  const std::string name = BackupName(path);
  const int from =
      path == kStandardInput ? fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 0) : open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (from < 0) return storage::ErrnoStatus(errno, absl::StrCat("open ", name));
  const absl::Cleanup close_from = [from] { close(from); };
  // Mapping by descriptor ensures that the mapped file is the one that was checked.
  const auto map = [](int fd) { return storage::MappedFile::Open(absl::StrCat("/proc/self/fd/", fd)); };
  struct stat found = {};
  if (fstat(from, &found) != 0) return storage::ErrnoStatus(errno, absl::StrCat("stat ", name));
  if (S_ISREG(found.st_mode)) return map(from);
  if (S_ISDIR(found.st_mode)) return absl::InvalidArgumentError(absl::StrCat(name, " is a directory"));
  if (isatty(from) == 1) {
    return absl::InvalidArgumentError(absl::StrCat(name, " is a terminal: name a file, or pipe the backup in"));
  }
  std::error_code error;
  fs::path dir = fs::absolute(spool_dir);
  while (!fs::is_directory(dir, error) && dir != dir.parent_path()) dir = dir.parent_path();
  const int copy = OpenNameless(dir.string());
  if (copy < 0) return storage::ErrnoStatus(errno, absl::StrCat("make a file for ", name, " in ", dir.string()));
  const absl::Cleanup close_copy = [copy] { close(copy); };
  KEEL_RETURN_IF_ERROR(CopyAll(from, name, copy, dir.string()));
  return map(copy);
}

}  // namespace keel::server
