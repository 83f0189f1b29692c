#include "server/upkeep/archive/place_note.h"

#include <unistd.h>
#include <sstream>
#include "absl/strings/str_cat.h"
#include "base/small_file.h"
#include "storage/cache_folder.h"
#include "storage/mount_table.h"

namespace keel::server::archive {
namespace {

struct PlaceNote {
  std::string path;
  storage::VolumePlace place = {};
  std::string base = {};
};

std::string PlaceNoteNameOf(const std::string& dir) {
  return storage::CacheNameOf(storage::AbsoluteDir(dir)) + ".archive";
}

std::optional<PlaceNote> ReadPlaceNote(const std::string& dir) {
  PlaceNote note{.path = storage::CachePathOf(PlaceNoteNameOf(dir))};
  std::istringstream text(ReadSmallFile(note.path).value_or(""));
  return text >> note.place >> note.base ? std::optional(note) : std::nullopt;
}

bool HoldsFile(const std::string& dir, const std::string& name) {
  return ::access(absl::StrCat(dir, "/", name).c_str(), F_OK) == 0;
}

}  // namespace

void NotePlace(const std::string& dir, const std::string& base, bool is_new) {
  const std::optional<storage::VolumePlace> now = storage::FindVolumePlace(dir);
  if (!now.has_value() || !HoldsFile(dir, base)) return;  // The volume may just have left.
  const std::optional<PlaceNote> note = is_new ? std::nullopt : ReadPlaceNote(dir);
  if (note.has_value() && note->place.within == now->within && HoldsFile(dir, note->base)) return;
  std::ostringstream text;
  text << *now << "\n" << base << "\n";
  storage::WriteCacheFile(PlaceNoteNameOf(dir), text.str()).IgnoreError();  // The retention's next look tries again.
}

bool LacksNotedBase(const std::string& dir) {
  const std::optional<PlaceNote> note = ReadPlaceNote(dir);
  return note.has_value() && !HoldsFile(dir, note->base);
}

// An archive that has been moved to another place brings the base along.
std::optional<std::string> FindMissingVolume(const std::string& dir) {
  const std::optional<PlaceNote> note = ReadPlaceNote(dir);
  if (!note.has_value() || HoldsFile(dir, note->base)) return std::nullopt;
  const std::optional<storage::VolumePlace> now = storage::FindVolumePlace(dir);
  if (!now.has_value() || !LacksMount(note->place, *now)) return std::nullopt;
  return absl::StrCat(dir, " was on a volume that is not mounted now; mount it, or remove ", note->path,
                      " to go on without the files on that volume");
}

}  // namespace keel::server::archive
