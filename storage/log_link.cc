#include "storage/log_link.h"

#include <filesystem>
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "storage/disk.h"

namespace keel::storage {
namespace {

bool HoldsFiles(const std::string& dir) {
  std::error_code error;
  for (std::filesystem::directory_iterator it(dir, error), end; !error && it != end; it.increment(error)) {
    if (it->path().filename() != "lost+found") return true;
  }
  return error && error != std::errc::no_such_file_or_directory;
}

std::filesystem::path ResolvedDir(const std::string& path) {
  std::error_code error;
  const std::filesystem::path absolute = std::filesystem::absolute(path, error);
  const std::filesystem::path resolved = std::filesystem::weakly_canonical(absolute, error);
  return (error ? absolute : resolved) / "";
}

bool NeedsLogLink(const std::string& data_dir, const std::string& wal_dir) {
  return !wal_dir.empty() && ResolvedDir(wal_dir) != ResolvedDir(data_dir + "/log");
}

}  // namespace

absl::Status CheckLogLink(const std::string& data_dir, const std::string& wal_dir, bool has_run) {
  if (!NeedsLogLink(data_dir, wal_dir)) return absl::OkStatus();
  const auto refused = [&](const std::string& why) {
    return absl::FailedPreconditionError(absl::StrCat("--wal-dir=", wal_dir, " ", why));
  };
  if (ResolvedDir(data_dir).string().starts_with(ResolvedDir(wal_dir).string())) {
    return refused("contains the data directory; give the log a directory of its own");
  }
  if (!has_run && ResolvedDir(wal_dir).string().starts_with(ResolvedDir(data_dir + "/state").string()))
    return refused("lies in the folder of the state, which a repair replaces; give the log a directory of its own");
  if (HoldsFiles(data_dir + "/log")) {
    // In a copy of the directory, the link leads to the log of the original.
    if (std::error_code ignored; std::filesystem::is_symlink(data_dir + "/log", ignored) && HoldsFiles(wal_dir)) {
      return refused(absl::StrCat("is not where the log is, because ", data_dir, "/log is a link to ",
                                  ResolvedDir(data_dir + "/log").string(),
                                  "; if --wal-dir has a current copy of that log, remove the link"));
    }
    return refused(
        absl::StrCat("is not where the log is; stop the member, and move all files of ", data_dir, "/log/ there"));
  }
  if (!has_run && HoldsFiles(wal_dir)) {
    return refused(
        "is not an empty directory, but the member is new; mount the data directory that it belongs to, or name an "
        "empty one. If that directory is lost, and no other member has the log's entries, restore with --with-log "
        "(docs/outage.md)");
  }
  return absl::OkStatus();
}

absl::Status LinkLogDir(const std::string& data_dir, const std::string& wal_dir, bool has_run) {
  if (!NeedsLogLink(data_dir, wal_dir)) return absl::OkStatus();
  KEEL_RETURN_IF_ERROR(CheckLogLink(data_dir, wal_dir, has_run));
  if (!has_run) KEEL_RETURN_IF_ERROR(CreateDirs(wal_dir));  // Otherwise its volume may still be on the way.
  const std::string link = data_dir + "/log";
  std::error_code error;
  if (std::filesystem::read_symlink(link, error) == ResolvedDir(wal_dir)) return absl::OkStatus();
  std::filesystem::remove(link, error);  // Removes the empty directory, or the link to one, that may be in the way.
  if (!error) std::filesystem::create_directory_symlink(ResolvedDir(wal_dir), link, error);
  if (error) return ErrnoStatus(error.value(), absl::StrCat("link ", link, " to --wal-dir"));
  return Disk::Real().SyncDir(data_dir);
}

}  // namespace keel::storage
