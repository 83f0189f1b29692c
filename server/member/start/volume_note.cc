#include "server/member/start/volume_note.h"

#include <sys/stat.h>
#include <unistd.h>
#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <map>
#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/log.h"
#include "base/sha256.h"
#include "base/small_file.h"
#include "base/status_macros.h"
#include "server/member/start/mount_table.h"
#include "storage/disk.h"

namespace keel::server {
namespace {

constexpr size_t kVolumeNotesMax = 1000;
constexpr char kVolumeNoteExtension[] = ".volume";

absl::StatusOr<std::string> VolumeNoteFolder(bool creates) {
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

std::string VolumeNotePath(const std::string& folder, const VolumePlace& place) {
  Sha256 hash;
  hash.Update(place.named);
  return absl::StrCat(folder, "/", absl::BytesToHexString(hash.Finish().substr(0, 8)), kVolumeNoteExtension);
}

// Programs that start members in temporary directories would otherwise leave notes without end.
void RemoveOldestVolumeNotes(const std::string& folder) {
  std::multimap<std::filesystem::file_time_type, std::filesystem::path> notes;
  std::error_code error;
  for (std::filesystem::directory_iterator file(folder, error); file != end(file); file.increment(error)) {
    if (file->path().extension() == kVolumeNoteExtension) notes.emplace(file->last_write_time(error), file->path());
  }
  for (; notes.size() > kVolumeNotesMax; notes.erase(notes.begin()))
    std::filesystem::remove(notes.begin()->second, error);
}

absl::Status WriteVolumeNote(const VolumePlace& place, const storage::MemberIdentity& identity) {
  KEEL_ASSIGN_OR_RETURN(const std::string folder, VolumeNoteFolder(/*creates=*/true));
  const std::string path = VolumeNotePath(folder, place);
  KEEL_RETURN_IF_ERROR(storage::ReplaceFile(
      storage::Disk::Real(), path,
      absl::StrCat(identity.directory_id, " ", identity.starts, " ", place.point_size, " ", place.within)));
  RemoveOldestVolumeNotes(folder);
  // The sticky bit keeps systemd from removing the file when it is old.
  return ::chmod(path.c_str(), S_ISVTX | S_IRUSR | S_IWUSR) == 0 ? absl::OkStatus() : absl::ErrnoToStatus(errno, path);
}

}  // namespace

void NoteVolume(const std::string& dir, const storage::MemberIdentity& identity) {
  const std::optional<VolumePlace> place = FindVolumePlace(dir);
  if (!place.has_value()) return;
  if (!place->depends_on_mount) {
    if (const auto folder = VolumeNoteFolder(/*creates=*/false); folder.ok())
      ::unlink(VolumeNotePath(*folder, *place).c_str());
    return;
  }
  // A container often has no other place to write in, and its volumes are mounted before it starts.
  if (const absl::Status written = WriteVolumeNote(*place, identity); !written.ok()) {
    KEEL_LOG_INFO(
        "cannot note the data's volume; if it can be mounted late, set CACHE_DIRECTORY to a folder outside it",
        {{"reason", std::string(written.message())}});
  }
}

std::optional<std::string> FindMissingVolume(const std::string& dir,
                                             const std::optional<storage::MemberIdentity>& found) {
  const absl::StatusOr<std::string> folder = VolumeNoteFolder(/*creates=*/false);
  const std::optional<VolumePlace> place = folder.ok() ? FindVolumePlace(dir) : std::nullopt;
  if (!place.has_value()) return std::nullopt;
  const std::string path = VolumeNotePath(*folder, *place);
  const std::vector<std::string> fields = absl::StrSplit(ReadSmallFile(path).value_or(""), absl::MaxSplits(' ', 3));
  uint64_t id = 0;
  uint64_t starts = 0;
  size_t point_size = 0;
  if (fields.size() != 4 || !absl::SimpleAtoi(fields[0], &id) || !absl::SimpleAtoi(fields[1], &starts) ||
      !absl::SimpleAtoi(fields[2], &point_size))
    return std::nullopt;
  // A further volume on the way shortens the path within it, and lengthens that of the mount point.
  if (fields[3].ends_with(place->within) && place->point_size >= point_size) return std::nullopt;
  // An operator has moved the current data here, or has just restored a backup.
  if (found.has_value() && (found->directory_id == id ? found->starts >= starts : found->starts == 0))
    return std::nullopt;
  return absl::StrCat(dir, " was on a volume of its own, which is not mounted",
                      found.has_value() ? ", and now holds older or other data" : "", "; mount it, or remove ", path,
                      " to go on without the data on it");
}

}  // namespace keel::server
