#include "server/member/start/mount_table.h"

#include <mntent.h>
#include <sys/stat.h>
#include <array>
#include <climits>
#include <cstdlib>
#include <filesystem>
#include <set>
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "base/links.h"
#include "base/log.h"
#include "base/small_file.h"
#include "storage/disk.h"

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

std::string RealDir(const std::string& dir) {
  std::error_code ignored;
  return std::filesystem::weakly_canonical(FollowLinks(dir).path, ignored) / "";
}

std::string AbsoluteDir(const std::string& dir) {
  std::error_code ignored;
  return (std::filesystem::absolute(dir, ignored) / "").lexically_normal();
}

// Returns the device on which the absolute `path` lies, or on which it would be created.
dev_t DeviceOf(std::filesystem::path path) {
  struct stat file {};
  while (::stat(path.c_str(), &file) != 0 && path.has_relative_path()) path = path.parent_path();
  return file.st_dev;
}

// How far a directory is apart from the system's own files. A mount alone may also be part of systemd's sandbox.
enum Separation { kNotApart = 0, kOwnMount = 1, kOwnDevice = 2 };

Separation SeparationOf(const std::string& dir, const std::string& cache) {
  if (const dev_t device = DeviceOf(dir); device != DeviceOf(cache) && device != DeviceOf("/")) return kOwnDevice;
  for (const std::string& point : ReadMountPoints("/proc/self/mounts")) {
    if (dir.starts_with(point) && !cache.starts_with(point)) return kOwnMount;
  }
  return kNotApart;
}

struct VolumeNote {
  std::string path;  // The file holds the number of a Separation.
  int noted = kNotApart;
  int present = kNotApart;
};

std::optional<VolumeNote> VolumeNoteOf(const std::string& dir) {
  const char* const cache = std::getenv("CACHE_DIRECTORY");
  if (cache == nullptr || *cache != '/' || dir.empty()) return std::nullopt;
  const std::string named = AbsoluteDir(dir);
  VolumeNote note{.path = absl::StrCat(cache, "/", absl::StrReplaceAll(named.substr(1), {{"/", "-"}}), "volume"),
                  .present = SeparationOf(RealDir(named), RealDir(cache))};
  if (!absl::SimpleAtoi(ReadSmallFile(note.path).value_or(""), &note.noted)) note.noted = kNotApart;
  return note;
}

}  // namespace

void NoteVolume(const std::string& dir) {
  const std::optional<VolumeNote> note = VolumeNoteOf(dir);
  if (!note.has_value() || note->noted == note->present) return;
  const absl::Status status = storage::ReplaceFile(storage::Disk::Real(), note->path, absl::StrCat(note->present));
  if (!status.ok()) KEEL_LOG_WARN("cannot note the volume in CACHE_DIRECTORY", {{"error", status.ToString()}});
}

std::optional<std::string> FindPendingMount(const std::string& dir) {
  if (const auto note = VolumeNoteOf(dir); note.has_value() && note->present < note->noted) {
    return absl::StrCat(dir, " was on a volume of its own, which is not mounted; mount it, or remove ", note->path);
  }
  const std::set<std::string> mounted = ReadMountPoints("/proc/self/mounts");
  if (dir.empty() || mounted.empty()) return std::nullopt;
  const std::string named = AbsoluteDir(dir);
  const std::string real = RealDir(named);
  std::set<std::string> expected = ReadMountPoints("/etc/fstab");
  expected.merge(ReadUnitMountPoints());
  for (const std::string& point : expected) {
    // Other mount points are not touched, because a file server may hang.
    if (point.size() <= 1 || !(named.starts_with(point) || real.starts_with(point))) continue;
    if (mounted.contains(RealDir(point))) continue;
    return absl::StrCat("/etc/fstab or a mount unit names ", point,
                        ", which is not mounted; mount it, or remove that entry");
  }
  return std::nullopt;
}

}  // namespace keel::server
