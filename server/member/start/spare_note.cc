#include "server/member/start/spare_note.h"

#include <iterator>
#include <sstream>
#include "absl/strings/str_cat.h"
#include "base/small_file.h"
#include "base/status_macros.h"
#include "storage/cache_folder.h"
#include "storage/mount_table.h"

namespace keel::server {
namespace {

absl::StatusOr<std::string> SpareFolder(const Config& config, bool creates) {
  if (storage::GivenCacheFolder().has_value()) return storage::PrivateFolderIn(storage::kCacheParent, creates);
  if (storage::RealDir(config.data_dir).starts_with("/var/")) return storage::PrivateFolderIn("/tmp", creates);
  return absl::NotFoundError("no mount can cover both the data and the notes");
}

// Programs that give each run a folder of its own must not see the notes of other runs.
std::string SpareNameOf(const Config& config) {
  return storage::CacheNameOf(storage::AbsoluteDir(storage::GivenCacheFolder().value_or(storage::kCacheParent)) +
                              NoteStemOf(config)) +
         ".spare";
}

std::optional<storage::VolumePlace> PlaceOfNotes() {
  return storage::FindVolumePlace(storage::GivenCacheFolder().value_or(storage::kCacheParent));
}

}  // namespace

absl::Status WriteSpareNote(const Config& config, const std::string& text) {
  KEEL_ASSIGN_OR_RETURN(const std::string folder, SpareFolder(config, /*creates=*/true));
  const std::optional<storage::VolumePlace> place = PlaceOfNotes();
  if (!place.has_value()) return absl::UnavailableError("the kernel does not list the mounts");
  std::ostringstream spare;
  spare << *place << "\n" << text;
  return storage::WriteCacheFileIn(folder, SpareNameOf(config), spare.str());
}

std::optional<SpareNote> ReadSpareNote(const Config& config) {
  const absl::StatusOr<std::string> folder = SpareFolder(config, /*creates=*/false);
  if (!folder.ok()) return std::nullopt;
  const std::string path = absl::StrCat(*folder, "/", SpareNameOf(config));
  std::istringstream text(ReadSmallFile(path).value_or(""));
  storage::VolumePlace noted;
  const std::optional<storage::VolumePlace> now = text >> noted ? PlaceOfNotes() : std::nullopt;
  if (!now.has_value()) return std::nullopt;
  if (now->file_system == noted.file_system && !HasMoved(noted, *now) && !LacksMount(noted, *now)) return std::nullopt;
  return SpareNote{path, {std::istreambuf_iterator<char>(text), {}}};
}

}  // namespace keel::server
