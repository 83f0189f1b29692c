#include "certificate/pair_files.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/log.h"
#include "base/small_file.h"
#include "base/status_macros.h"

namespace keel {
namespace {

constexpr size_t kFileBytesMax = 16 << 20;  // A system's whole CA bundle is smaller than 1 MiB.

struct Access {
  mode_t at_first;  // The mode of a new file.
  mode_t at_most;   // The mode bits that a file may inherit from the file that it replaces.
};
constexpr Access kKeyAccess = {.at_first = 0600, .at_most = 0660};
constexpr Access kCertificateAccess = {.at_first = 0644, .at_most = 0666};

absl::Status WriteError(const std::string& path) {
  return absl::UnavailableError(absl::StrCat("cannot write ", path, ": ", std::strerror(errno)));
}

bool WriteAll(int fd, const std::string& bytes) {
  size_t written = 0;
  while (written < bytes.size()) {
    const ssize_t count = write(fd, bytes.data() + written, bytes.size() - written);
    if (count < 0 && errno == EINTR) continue;
    if (count <= 0) return false;
    written += static_cast<size_t>(count);
  }
  return true;
}

// Creates the file, which must not exist. It gets the owner and group of `replaces`, unless that is null.
absl::Status WriteNew(const std::string& path, const std::string& bytes, const Access& access,
                      const struct stat* replaces) {
  const int fd = open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, access.at_first);
  if (fd < 0 && errno == EEXIST) return absl::AlreadyExistsError(absl::StrCat(path, " is there already"));
  if (fd < 0) return WriteError(path);
  // The owner changes before the mode does, so that the wrong group never has access.
  const bool is_same = replaces == nullptr || (fchown(fd, replaces->st_uid, replaces->st_gid) == 0 &&
                                               fchmod(fd, replaces->st_mode & access.at_most) == 0);
  absl::Status result = is_same && WriteAll(fd, bytes) && fsync(fd) == 0 ? absl::OkStatus() : WriteError(path);
  if (close(fd) != 0 && result.ok()) result = WriteError(path);
  if (!result.ok()) unlink(path.c_str());
  return result;
}

absl::Status Replace(const std::string& path, const std::string& bytes, const Access& access) {
  struct stat before{};
  const bool is_there = stat(path.c_str(), &before) == 0;
  const std::string unfinished = path + ".new";
  unlink(unfinished.c_str());  // An interrupted attempt may have left this file.
  KEEL_RETURN_IF_ERROR(WriteNew(unfinished, bytes, access, is_there ? &before : nullptr));
  if (rename(unfinished.c_str(), path.c_str()) == 0) return absl::OkStatus();
  absl::Status failed = WriteError(path);
  unlink(unfinished.c_str());
  return failed;
}

}  // namespace

absl::Status WritePair(const KeyPair& pair, const PairFiles& files, ExistingFiles existing) {
  if (existing == ExistingFiles::kReplace) {
    KEEL_RETURN_IF_ERROR(Replace(files.key, pair.key, kKeyAccess));
    return Replace(files.cert, pair.certificate, kCertificateAccess);
  }
  KEEL_RETURN_IF_ERROR(WriteNew(files.key, pair.key, kKeyAccess, nullptr));
  absl::Status written = WriteNew(files.cert, pair.certificate, kCertificateAccess, nullptr);
  if (!written.ok()) unlink(files.key.c_str());
  return written;
}

absl::StatusOr<std::string> ReadPemFile(const std::string& path) {
  absl::StatusOr<std::string> bytes = ReadSmallFile(path, kFileBytesMax);
  if (bytes.ok() || absl::IsInvalidArgument(bytes.status())) return bytes;
  const std::string text = absl::StrCat("cannot read ", path, ": ", WhyUnreadable(bytes.status()));
  return absl::IsNotFound(bytes.status()) ? absl::NotFoundError(text) : absl::UnavailableError(text);
}

void WarnIfWorldReadable(const std::string& path, const std::string& secret) {
  struct stat facts{};
  if (stat(path.c_str(), &facts) != 0 || !S_ISREG(facts.st_mode) || (facts.st_mode & S_IROTH) == 0) return;
  KEEL_LOG_WARN(absl::StrCat("everybody on this machine can read ", secret, "; chmod 600 it"), {{"file", path}});
}

absl::Status WritePrivateFile(const std::string& path, const std::string& bytes) {
  return Replace(path, bytes, kKeyAccess);
}

absl::StatusOr<std::vector<std::string>> ReadTextLines(const std::string& path) {
  KEEL_ASSIGN_OR_RETURN(const std::string text, ReadPemFile(path));
  if (text.find('\0') != std::string::npos)
    return absl::InvalidArgumentError(absl::StrCat(path, " is not text in UTF-8; save it as that"));
  return std::vector<std::string>(
      absl::StrSplit(absl::StripPrefix(text, "\xef\xbb\xbf"), absl::ByAnyChar("\r\n"), absl::SkipWhitespace()));
}

absl::StatusOr<std::string> ReadPasswordFile(const std::string& path) {
  KEEL_ASSIGN_OR_RETURN(const std::vector<std::string> lines, ReadTextLines(path));
  if (lines.size() == 1) return lines.front();
  return absl::InvalidArgumentError(
      absl::StrCat(path, " has ", lines.size(), " lines; write the password as its only line"));
}

std::optional<PairFiles> FindPair(const std::string& dir, const std::vector<std::string>& names) {
  for (const std::string& name : names) {
    PairFiles files{.cert = absl::StrCat(dir, "/", name, ".crt"), .key = absl::StrCat(dir, "/", name, ".key")};
    if (access(files.cert.c_str(), F_OK) == 0) return files;
  }
  return std::nullopt;
}

}  // namespace keel
