#include "storage/log_claim.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>
#include <algorithm>
#include <cerrno>
#include <vector>
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "storage/disk.h"

namespace keel::storage {
namespace {

constexpr char kOwnerPrefix[] = "owner-";

std::string OwnerMark(uint64_t directory_id) {
  return absl::StrCat(kOwnerPrefix, absl::Hex(directory_id, absl::kZeroPad16));
}

}  // namespace

absl::StatusOr<std::unique_ptr<LogClaim>> LogClaim::Take(const std::string& dir, uint64_t directory_id) {
  const int fd = ::open(dir.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0) return ErrnoStatus(errno, "open " + dir);
  std::unique_ptr<LogClaim> claim(new LogClaim(fd));
  // Other errors are ignored, because some network file systems cannot lock a directory.
  if (::flock(fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
    return absl::FailedPreconditionError(absl::StrCat(
        "the log in ", dir, " is in use by another process; a copy of a member needs its own copy of the log"));
  }
  KEEL_ASSIGN_OR_RETURN(const std::vector<std::string> names, Disk::Real().List(dir));
  const auto mark = std::ranges::find_if(names, [](const std::string& name) { return name.starts_with(kOwnerPrefix); });
  const bool has_segments = std::ranges::any_of(names, [](const std::string& name) { return name.ends_with(".log"); });
  if (!has_segments || mark == names.end() || std::ranges::binary_search(names, OwnerMark(directory_id))) return claim;
  return absl::UnavailableError(
      absl::StrCat("the log in ", dir, " belongs to another member (", *mark,
                   "); mount this member's own volume, which has the file ", OwnerMark(directory_id),
                   ". If the member was replaced, its data directory may be the one from before"));
}

bool LogClaim::IsMarked(const std::string& dir, uint64_t directory_id) {
  return !dir.empty() && ::access(absl::StrCat(dir, "/", OwnerMark(directory_id)).c_str(), F_OK) == 0;
}

LogClaim::~LogClaim() { ::close(fd_); }

absl::Status LogClaim::Mark(const std::string& dir, uint64_t directory_id) {
  Disk& disk = Disk::Real();
  const std::string own = OwnerMark(directory_id);
  KEEL_ASSIGN_OR_RETURN(const std::vector<std::string> names, disk.List(dir));
  for (const std::string& name : names) {
    if (name.starts_with(kOwnerPrefix) && name != own)
      KEEL_RETURN_IF_ERROR(RemoveFile(disk, absl::StrCat(dir, "/", name)));
  }
  if (std::ranges::binary_search(names, own)) return absl::OkStatus();
  KEEL_RETURN_IF_ERROR(disk.Create(absl::StrCat(dir, "/", own)).status());
  return disk.SyncDir(dir);
}

}  // namespace keel::storage
