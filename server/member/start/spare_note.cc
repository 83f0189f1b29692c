#include "server/member/start/spare_note.h"

#include <iterator>
#include <sstream>
#include "absl/strings/str_cat.h"
#include "base/small_file.h"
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

struct StoredSpare {
  storage::VolumePlace place;
  SpareNote note;
};

std::optional<StoredSpare> ReadStoredSpare(const Config& config) {
  const absl::StatusOr<std::string> folder = SpareFolder(config, /*creates=*/false);
  if (!folder.ok()) return std::nullopt;
  const std::string path = absl::StrCat(*folder, "/", SpareNameOf(config));
  std::istringstream text(ReadSmallFile(path).value_or(""));
  storage::VolumePlace place;
  if (!(text >> place >> std::ws)) return std::nullopt;
  return StoredSpare{place, {path, {std::istreambuf_iterator<char>(text), {}}}};
}

}  // namespace

// The copy must not name a volume that lacks the note, because the note would then pass for a removed one. So the place
// is found before the write, during which a mount may come, and a failed write keeps the former place.
absl::Status WriteNoteAndSpare(const Config& config, const std::string& name, const std::string& text) {
  std::optional<storage::VolumePlace> place = PlaceOfNotes();
  absl::Status written = storage::WriteCacheFile(name, text);
  if (const std::optional<StoredSpare> former = written.ok() ? std::nullopt : ReadStoredSpare(config))
    place = former->place;
  const absl::StatusOr<std::string> folder = SpareFolder(config, /*creates=*/true);
  if (!place.has_value() || !folder.ok()) return written;
  std::ostringstream spare;
  spare << *place << "\n" << text;
  storage::WriteCacheFileIn(*folder, SpareNameOf(config), spare.str()).IgnoreError();  // Only an accident needs it.
  return written;
}

std::optional<SpareNote> ReadSpareNote(const Config& config) {
  const std::optional<StoredSpare> spare = ReadStoredSpare(config);
  if (!spare.has_value()) return std::nullopt;
  const storage::VolumePlace& noted = spare->place;
  const std::optional<storage::VolumePlace> now = PlaceOfNotes();
  if (!now.has_value()) return std::nullopt;
  if (now->file_system == noted.file_system && !HasMoved(noted, *now) && !LacksMount(noted, *now)) return std::nullopt;
  return spare->note;
}

}  // namespace keel::server
