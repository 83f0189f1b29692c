#include "server/member/start/mount_table.h"

#include <mntent.h>
#include <array>
#include <climits>
#include <filesystem>
#include <set>
#include "base/links.h"

namespace keel::server {
namespace {

// Returns the mount points, each with a final slash. The result is empty if the table cannot be read.
std::set<std::string> ReadMountPoints(const char* table) {
  std::set<std::string> points;
  FILE* const file = ::setmntent(table, "re");
  if (file == nullptr) return points;
  mntent entry{};
  std::array<char, size_t{4} * PATH_MAX> line{};
  while (::getmntent_r(file, &entry, line.data(), static_cast<int>(line.size())) != nullptr)
    points.insert((std::filesystem::path(entry.mnt_dir) / "").lexically_normal());
  ::endmntent(file);
  return points;
}

std::string RealDir(const std::string& dir) {
  std::error_code ignored;
  return std::filesystem::weakly_canonical(FollowLinks(dir).path, ignored) / "";
}

}  // namespace

std::optional<std::string> FindPendingMount(const std::string& dir) {
  const std::set<std::string> mounted = ReadMountPoints("/proc/self/mounts");
  if (dir.empty() || mounted.empty()) return std::nullopt;
  std::error_code ignored;
  const std::string named = (std::filesystem::absolute(dir, ignored) / "").lexically_normal();
  const std::string real = RealDir(named);
  for (const std::string& point : ReadMountPoints("/etc/fstab")) {
    // Other mount points are not touched, because a file server may hang.
    if (point.size() <= 1 || !(named.starts_with(point) || real.starts_with(point))) continue;
    if (!mounted.contains(RealDir(point))) return point;
  }
  return std::nullopt;
}

}  // namespace keel::server
