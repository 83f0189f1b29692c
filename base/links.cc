#include "base/links.h"

#include <unistd.h>

#include <filesystem>
#include <system_error>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"

namespace keel {
namespace {

namespace fs = std::filesystem;

constexpr int kLinksMax = 40;  // At most this many symbolic links are followed, as in the kernel.

}  // namespace

FollowedPath FollowLinks(const std::string& path) {
  fs::path at = path;
  for (int links = 0; links < kLinksMax; ++links) {
    std::error_code error;
    const std::string dir = fs::canonical(at.parent_path(), error).string();
    // /dev/fd is recognised by name, because /proc may not be mounted.
    const bool is_ours = at.parent_path() == "/dev/fd" || dir == absl::StrCat("/proc/", getpid(), "/fd");
    if (is_ours || (absl::StartsWith(dir, "/proc/") && absl::EndsWith(dir, "/fd"))) {
      FollowedPath open_file{.path = at.string(), .is_open_file = true};
      if (int number = 0; is_ours && absl::SimpleAtoi(at.filename().string(), &number)) open_file.descriptor = number;
      return open_file;
    }
    const fs::path next = fs::read_symlink(at, error);
    if (error) return {.path = at.string()};  // The path is not a link.
    at = at.parent_path() / next;             // An absolute target replaces the whole path.
  }
  return {.path = path};  // The links form a loop, which opening the path will report.
}

}  // namespace keel
