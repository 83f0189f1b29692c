#include "server/member/start/cache_folder.h"

#include <sys/stat.h>
#include <unistd.h>
#include <cerrno>
#include <cstdlib>
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/sha256.h"
#include "base/status_macros.h"
#include "server/member/start/mount_table.h"
#include "storage/disk.h"

namespace keel::server {

absl::StatusOr<std::string> CacheFolder(bool creates) {
  if (const char* const given = std::getenv("CACHE_DIRECTORY"); given != nullptr && *given == '/') {
    const std::string first(*absl::StrSplit(given, ':').begin());
    if (creates) KEEL_RETURN_IF_ERROR(storage::CreateDirs(first));
    return first;
  }
  const std::string folder = absl::StrCat("/var/tmp/keel-", ::geteuid());
  struct stat file {};
  if ((creates && ::mkdir(folder.c_str(), S_IRWXU) != 0 && errno != EEXIST) || ::lstat(folder.c_str(), &file) != 0)
    return absl::ErrnoToStatus(errno, folder);
  // Every user can create that name, and could then keep the member from starting.
  if (!S_ISDIR(file.st_mode) || file.st_uid != ::geteuid() || (file.st_mode & (S_IWGRP | S_IWOTH)) != 0)
    return absl::PermissionDeniedError(folder + " is not a folder of this user alone");
  return folder;
}

std::string CacheNameOf(const Config& config) {
  Sha256 hash;
  hash.Update(AbsoluteDir(config.data_dir) + config.name);  // Members in sandboxes of one host may have the same path.
  return absl::BytesToHexString(hash.Finish().substr(0, 8));
}

}  // namespace keel::server
