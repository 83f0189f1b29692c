#include "storage/cache_folder.h"

#include <sys/stat.h>
#include <unistd.h>
#include <cerrno>
#include <cstdlib>
#include <map>
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/sha256.h"
#include "base/status_macros.h"
#include "storage/disk.h"

namespace keel::storage {
namespace {

constexpr size_t kCacheFilesMax = 1000;

std::vector<std::filesystem::path> ListFilesIn(const std::string& folder, const std::string& extension) {
  std::vector<std::filesystem::path> paths;
  std::error_code error;
  for (std::filesystem::directory_iterator file(folder, error); file != end(file); file.increment(error)) {
    if (file->path().extension() == extension) paths.push_back(file->path());
  }
  return paths;
}

// Programs that start members in temporary directories would otherwise leave files without end.
void RemoveOldestCacheFiles(const std::string& folder, const std::string& extension) {
  std::multimap<std::filesystem::file_time_type, std::filesystem::path> files;
  std::error_code error;
  for (const std::filesystem::path& path : ListFilesIn(folder, extension))
    files.emplace(last_write_time(path, error), path);
  for (; files.size() > kCacheFilesMax; files.erase(files.begin()))
    std::filesystem::remove(files.begin()->second, error);
}

}  // namespace

std::optional<std::string> GivenCacheFolder() {
  const char* const given = std::getenv("CACHE_DIRECTORY");
  if (given == nullptr || *given != '/') return std::nullopt;
  return std::string(*absl::StrSplit(given, ':').begin());
}

absl::StatusOr<std::string> PrivateFolderIn(const std::string& parent, bool creates) {
  std::string folder = absl::StrCat(parent, "/keel-", ::geteuid());
  struct stat file{};
  if ((creates && ::mkdir(folder.c_str(), S_IRWXU) != 0 && errno != EEXIST) || ::lstat(folder.c_str(), &file) != 0)
    return absl::ErrnoToStatus(errno, folder);
  // Every user can create that name, and could then keep the member from starting.
  if (!S_ISDIR(file.st_mode) || file.st_uid != ::geteuid() || (file.st_mode & (S_IWGRP | S_IWOTH)) != 0)
    return absl::PermissionDeniedError(folder + " is not a folder of this user alone");
  return folder;
}

absl::StatusOr<std::string> CacheFolder(bool creates) {
  const std::optional<std::string> given = GivenCacheFolder();
  if (!given.has_value()) return PrivateFolderIn(kCacheParent, creates);
  if (creates) KEEL_RETURN_IF_ERROR(CreateDirs(*given));
  return *given;
}

std::string CacheNameOf(const std::string& text) {
  Sha256 hash;
  hash.Update(text);
  return absl::BytesToHexString(hash.Finish().substr(0, 8));
}

std::string CachePathOf(const std::string& name) {
  const absl::StatusOr<std::string> folder = CacheFolder(/*creates=*/false);
  return folder.ok() ? absl::StrCat(*folder, "/", name) : "";
}

std::vector<std::filesystem::path> ListCacheFiles(const std::string& extension) {
  return ListFilesIn(CachePathOf(""), extension);
}

absl::Time ModifiedAt(const std::string& path) {
  struct stat file{};
  return ::stat(path.c_str(), &file) == 0 ? absl::TimeFromTimespec(file.st_mtim) : absl::InfinitePast();
}

absl::Status WriteCacheFile(const std::string& name, const std::string& content) {
  KEEL_ASSIGN_OR_RETURN(const std::string folder, CacheFolder(/*creates=*/true));
  return WriteCacheFileIn(folder, name, content);
}

absl::Status WriteCacheFileIn(const std::string& folder, const std::string& name, const std::string& content) {
  const std::string path = absl::StrCat(folder, "/", name);
  const bool is_new = ::access(path.c_str(), F_OK) != 0;
  KEEL_RETURN_IF_ERROR(ReplaceFile(Disk::Real(), path, content));
  if (is_new) RemoveOldestCacheFiles(folder, std::filesystem::path(name).extension());
  // The sticky bit keeps systemd from removing the file when it is old.
  return ::chmod(path.c_str(), S_ISVTX | S_IRUSR | S_IWUSR) == 0 ? absl::OkStatus() : absl::ErrnoToStatus(errno, path);
}

}  // namespace keel::storage
