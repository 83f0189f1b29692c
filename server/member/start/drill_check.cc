#include "server/member/start/drill_check.h"

#include <sys/stat.h>
#include <sys/utsname.h>
#include <filesystem>
#include <vector>
#include "absl/strings/str_cat.h"
#include "storage/data_files.h"

namespace keel::server {
namespace {

absl::Status RefuseLink(const std::filesystem::path& path) {
  return absl::FailedPreconditionError(absl::StrCat(
      path.string(), " is a link, which may lead to the original; for --drill, copy the directory with `cp -aL`"));
}

}  // namespace

std::string PlaceOfDirectory(const std::string& data_dir) {
  utsname system{};
  struct stat file {};
  if (::uname(&system) != 0 || ::stat(data_dir.c_str(), &file) != 0) return "";
  std::error_code ignored;
  // The path counts too, because a volume snapshot keeps the inode, and a deleted directory hands it on.
  return absl::StrCat(system.nodename, ":", file.st_ino, ":", std::filesystem::canonical(data_dir, ignored).string());
}

absl::Status CheckIsSeparateCopy(const std::string& data_dir, const joining::Record& record) {
  std::error_code error;
  std::vector<std::filesystem::path> paths;
  paths.reserve(storage::kMemberFileNames.size());
  for (const auto& name : storage::kMemberFileNames) paths.push_back(std::filesystem::path(data_dir) / name);
  for (const char* const part : {"/log", "/state"}) {
    for (std::filesystem::directory_iterator file(data_dir + part, error); file != end(file); file.increment(error))
      paths.push_back(*file);
  }
  // A member overwrites some files in place, so a hard link counts too.
  for (const std::filesystem::path& path : paths) {
    if (is_symlink(path, error) || (is_regular_file(path, error) && hard_link_count(path, error) > 1))
      return RefuseLink(path);
  }
  if (record.place().empty() || record.place() != PlaceOfDirectory(data_dir)) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("--drill is for a copy, but the member itself has run on ", data_dir,
                   "; copy it with `cp -aL`, or give it another path if it is a copy"));
}

}  // namespace keel::server
