#include "storage/mount_table.h"

#include <mntent.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <algorithm>
#include <array>
#include <climits>
#include <filesystem>
#include <fstream>
#include <iomanip>
#include <set>
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "base/links.h"

namespace keel::storage {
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

// Returns the mount points of the mount units that are enabled in systemd, each with a final slash.
std::set<std::string> ReadUnitMountPoints() {
  std::set<std::string> points;
  std::error_code error;
  for (std::filesystem::recursive_directory_iterator unit(
           "/etc/systemd/system", std::filesystem::directory_options::skip_permission_denied, error);
       unit != end(unit); unit.increment(error)) {
    // Enabling a unit links it into a folder such as local-fs.target.wants. The link outlives a unit that is deleted.
    if (unit.depth() != 1 || unit->path().extension() != ".mount" || !unit->exists(error)) continue;
    // The unit of /mnt/a-b is named mnt-a\x2db.mount.
    const std::string escaped = absl::StrReplaceAll(unit->path().stem().string(), {{"-", "/"}});
    std::string point;
    for (const absl::string_view part : absl::StrSplit(escaped, "\\x")) {
      int byte = '/';
      const size_t digits = !point.empty() && part.size() >= 2 && absl::SimpleHexAtoi(part.substr(0, 2), &byte) ? 2 : 0;
      point += static_cast<char>(byte);
      absl::StrAppend(&point, part.substr(digits));
    }
    points.insert(point + "/");
  }
  return points;
}

struct MountEntry {
  std::string parent;
  std::string id;
  std::string device;
  std::string root;  // This directory of the file system appears at `point`. Both end with a slash.
  std::string point;
  bool is_tmpfs = false;
};

std::vector<MountEntry> ReadMountInfo() {
  std::vector<MountEntry> entries;
  std::ifstream table("/proc/self/mountinfo");
  for (std::string line; std::getline(table, line);) {
    std::vector<std::string> fields = absl::StrSplit(line, ' ');
    if (fields.size() < 5 || !absl::CUnescape(fields[3], &fields[3]) || !absl::CUnescape(fields[4], &fields[4]))
      continue;
    entries.push_back({fields[1], fields[0], fields[2], AbsoluteDir(fields[3]), AbsoluteDir(fields[4]),
                       absl::StrContains(line, " - tmpfs ")});
  }
  return entries;
}

// Returns the mount that `dir` leads to, or null. A mount may be covered by another at its own point or above it.
const MountEntry* MountOf(const std::string& dir, const std::vector<MountEntry>& entries) {
  const MountEntry* reached = nullptr;
  for (size_t steps = 0; steps < entries.size(); ++steps) {
    const MountEntry* next = nullptr;
    for (const MountEntry& entry : entries) {
      const bool is_above = reached == nullptr || (&entry != reached && entry.parent == reached->id);
      if (is_above && dir.starts_with(entry.point) && (next == nullptr || entry.point.size() < next->point.size()))
        next = &entry;
    }
    if (next == nullptr) break;
    reached = next;
  }
  return reached;
}

}  // namespace

std::string AbsoluteDir(const std::string& dir) {
  std::error_code ignored;
  return (std::filesystem::absolute(dir, ignored) / "").lexically_normal();
}

std::string RealDir(const std::string& dir) {
  std::error_code ignored;
  // The final slash would hide a link whose target is missing.
  const std::string name = std::filesystem::path(AbsoluteDir(dir)).parent_path();
  return std::filesystem::weakly_canonical(FollowLinks(name).path, ignored) / "";
}

std::optional<VolumePlace> FindVolumePlace(const std::string& dir) {
  const std::vector<MountEntry> entries = ReadMountInfo();
  const std::string real = RealDir(dir);
  const MountEntry* const own = MountOf(real, entries);
  const MountEntry* const root = MountOf("/", entries);
  if (entries.empty()) return std::nullopt;
  VolumePlace place{.within = "root:" + real};
  // The top of a chroot need not be a mount.
  if (own != nullptr) {
    const bool is_on_root = root != nullptr && own->device == root->device;
    place.within = absl::StrCat(is_on_root ? "root:" : "", own->root, real.substr(own->point.size()));
    std::set<std::string> stacked;
    for (const MountEntry& entry : entries) {
      if (own != root && entry.point == own->point) stacked.insert(entry.device);
    }
    place.mounts = stacked.size();
    place.is_tmpfs = own->is_tmpfs;
    place.point_size = own->point.size();
  }
  if (struct statvfs system{};
      ::statvfs(real.c_str(), &system) == 0 || (own != nullptr && ::statvfs(own->point.c_str(), &system) == 0))
    place.file_system = system.f_fsid;
  if (struct stat file{}; ::stat(real.c_str(), &file) == 0) place.inode = file.st_ino;
  return place;
}

// A further volume on the way shortens the path within it, and lengthens that of the mount point.
bool LacksMount(const VolumePlace& noted, const VolumePlace& now) {
  return noted.mounts > 0 && (!noted.within.ends_with(now.within) || now.point_size < noted.point_size);
}

bool HasMoved(const VolumePlace& noted, const VolumePlace& now) {
  return now.within != noted.within || (now.is_tmpfs && !noted.is_tmpfs) ||
         now.mounts > std::max<size_t>(noted.mounts, 1);
}

bool IsTmpfsCovered(const VolumePlace& noted, const std::string& dir) {
  // The noted tmpfs may lie over another one, as /dev/shm often does.
  const std::optional<VolumePlace> now = FindVolumePlace(dir);
  if (!now.has_value() || (now->point_size == noted.point_size && now->mounts <= noted.mounts)) return false;
  return std::ranges::any_of(ReadMountInfo(), [point = dir.substr(0, noted.point_size)](const MountEntry& entry) {
    return entry.is_tmpfs && entry.point == point;
  });
}

std::ostream& operator<<(std::ostream& text, const VolumePlace& place) {
  return text << std::quoted(place.within) << " " << place.point_size << " " << place.mounts << " " << place.is_tmpfs
              << " " << place.file_system << " " << place.inode;
}

std::istream& operator>>(std::istream& text, VolumePlace& place) {
  return text >> std::quoted(place.within) >> place.point_size >> place.mounts >> place.is_tmpfs >> place.file_system >>
         place.inode;
}

std::optional<std::string> FindPendingMount(const std::vector<std::string>& dirs) {
  const std::set<std::string> mounted = ReadMountPoints("/proc/self/mounts");
  if (mounted.empty()) return std::nullopt;
  std::set<std::string> expected = ReadMountPoints("/etc/fstab");
  expected.merge(ReadUnitMountPoints());
  for (const std::string& dir : dirs) {
    if (dir.empty()) continue;
    const std::string named = AbsoluteDir(dir);
    const std::string real = RealDir(named);
    for (const std::string& point : expected) {
      // Other mount points are not touched, because a file server may hang.
      if (point.size() <= 1 || !(named.starts_with(point) || real.starts_with(point))) continue;
      if (mounted.contains(RealDir(point))) continue;
      return absl::StrCat("/etc/fstab or a mount unit names ", point,
                          ", which is not mounted; mount it, or remove that entry");
    }
  }
  return std::nullopt;
}

}  // namespace keel::storage
