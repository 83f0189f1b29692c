#include "server/member/start/other_paths.h"

#include <algorithm>
#include <filesystem>
#include <functional>
#include <sstream>
#include <string_view>
#include <vector>
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/small_file.h"
#include "server/member/returning_member.h"
#include "storage/cache_folder.h"
#include "storage/mount_table.h"

namespace keel::server {
namespace {

constexpr size_t kPathsPerPlaceMax = 8;

// Scripts start each run in a new temporary folder, and often leave the last one behind.
bool AreOfSeparateRuns(const std::string& dir, const std::string& other) {
  const std::string_view shared(dir.begin(), std::ranges::mismatch(dir, other).in1);
  const std::string parent(shared.substr(0, shared.rfind('/') + 1));
  std::error_code ignored;
  return parent == "/tmp/" || parent == "/var/tmp/" ||
         parent == storage::AbsoluteDir(std::filesystem::temp_directory_path(ignored));
}

std::string PathListOf(const Config& config) {
  return storage::CacheNameOf(absl::StrJoin(UrlTexts(config.initial_advertise_peer_urls), ",")) + ".paths";
}

struct ListedPath {
  std::string note_name;
  uint64_t directory_id = 0;  // This directory has run there last.

  bool operator==(const ListedPath&) const = default;
};

std::vector<ListedPath> ReadPathList(const Config& config) {
  std::istringstream text(ReadSmallFile(storage::CachePathOf(PathListOf(config))).value_or(""));
  std::vector<ListedPath> paths;
  for (ListedPath path; text >> path.note_name >> path.directory_id;) paths.push_back(path);
  return paths;
}

// Returns the member's own note, and those of other data directories that have run at its peer URLs, newest first.
std::vector<VolumeNote> NotesOfPlace(const Config& config) {
  const std::string own = NoteStemOf(config);
  std::vector<ListedPath> paths = ReadPathList(config);
  if (std::ranges::count(paths, own, &ListedPath::note_name) == 0) paths.push_back({own});
  std::vector<VolumeNote> notes;
  for (const auto& [name, _] : paths) {
    std::optional<VolumeNote> note = ReadVolumeNoteAt(storage::CachePathOf(name + kVolumeNoteExtension));
    if (note.has_value() && (name == own || !AreOfSeparateRuns(storage::AbsoluteDir(config.data_dir), note->data_dir)))
      notes.push_back(*std::move(note));
  }
  std::ranges::stable_sort(notes, std::greater(), &VolumeNote::started_at);
  return notes;
}

bool IsStillElsewhere(const VolumeNote& note, const Config& config) {
  const auto identity = storage::DataDir::ReadIdentity(note.real_dir).value_or(std::nullopt);
  std::error_code ignored;
  return identity.has_value() && identity->directory_id == note.directory_id &&
         !std::filesystem::equivalent(note.real_dir, config.data_dir, ignored);
}

// Returns true if the note is of this directory, of a copy of it, or of a restore that has taken its place.
bool GoesOnFrom(const VolumeNote& note, uint64_t directory_id) {
  return note.directory_id == directory_id || (note.predecessor_id == directory_id && note.restored_revision() != 0);
}

}  // namespace

void NotePath(const Config& config, uint64_t directory_id) {
  std::vector<ListedPath> paths = ReadPathList(config);
  const ListedPath own{NoteStemOf(config), directory_id};
  if (!paths.empty() && paths.front() == own) return;
  std::erase_if(paths, [&own](const ListedPath& path) { return path.note_name == own.note_name; });
  paths.insert(paths.begin(), own);
  paths.resize(std::min(paths.size(), kPathsPerPlaceMax));
  std::string text;
  for (const ListedPath& path : paths) absl::StrAppend(&text, path.note_name, " ", path.directory_id, "\n");
  storage::WriteCacheFile(PathListOf(config), text).IgnoreError();  // The note has logged any failure.
}

uint64_t DirectoryOfRemovedNote(const Config& config) {
  const std::vector<ListedPath> paths = ReadPathList(config);
  const auto own = std::ranges::find(paths, NoteStemOf(config), &ListedPath::note_name);
  const bool is_removed =
      own != paths.end() &&
      absl::IsNotFound(ReadSmallFile(storage::CachePathOf(own->note_name + kVolumeNoteExtension)).status());
  return is_removed ? own->directory_id : 0;
}

uint64_t FindPredecessor(const Config& config, const storage::MemberIdentity& identity) {
  for (const VolumeNote& note : NotesOfPlace(config)) {
    if (note.directory_id == identity.directory_id) return note.predecessor_id;
    if (identity.starts <= 1 && note.has_served) return note.directory_id;
  }
  return 0;
}

std::optional<VolumeNote> ReadLastNoteOf(const Config& config, uint64_t directory_id) {
  std::optional<VolumeNote> own = ReadVolumeNote(config);
  for (const VolumeNote& note : NotesOfPlace(config)) {
    if (own.has_value() && note.started_at <= own->started_at) break;
    // The directory that a restore had replaced may have gone on after all, with higher revisions.
    const bool has_returned = own.has_value() && own->directory_id == directory_id && note.restored_revision() != 0 &&
                              GoesOnFrom(*own, note.directory_id);
    if (note.has_served && (GoesOnFrom(note, directory_id) || has_returned)) return note;
  }
  return own;
}

std::optional<std::string> FindLaterPath(const Config& config, const VolumeNote& last, const FoundOnVolumes& found,
                                         bool has_missed_start) {
  if (!IsStillElsewhere(last, config)) return std::nullopt;
  // A link may have been pointed at a new directory.
  if (last.data_dir == storage::AbsoluteDir(config.data_dir) && !GoesOnFrom(last, found.own.directory_id()))
    return std::nullopt;
  const bool lacks_entries = found.own.log() == joining::Standing::SOUND && found.log_end < last.applied_index;
  if (last.directory_id == found.own.directory_id() && !has_missed_start && !lacks_entries) return std::nullopt;
  return absl::StrCat("this member has since run on ", last.real_dir, ", which has writes that ", config.data_dir,
                      " lacks; correct --data-dir, or move that directory away to go on with this one's writes alone");
}

std::optional<VolumeNote> ReadLastServedNote(const Config& config) {
  const std::vector<VolumeNote> notes = NotesOfPlace(config);
  const auto last = std::ranges::find_if(notes, MayHaveServed);
  if (last == notes.end() || DirectoryOfRemovedNote(config) != 0) return std::nullopt;
  return *last;
}

std::optional<std::string> FindPassedOverPath(const Config& config, uint64_t directory_id) {
  for (const VolumeNote& note : NotesOfPlace(config)) {
    if (!note.has_served) continue;
    // What has run before this path was passed over at an earlier start.
    if (note.real_dir == storage::RealDir(config.data_dir)) break;
    const bool is_related = directory_id == 0 || note.predecessor_id == directory_id ||
                            IsRestoreFromBefore(absl::FromUnixMicros(note.started_at), config);
    if (is_related && note.has_writes && IsStillElsewhere(note, config)) return note.real_dir;
  }
  return std::nullopt;
}

std::optional<VolumeNote> FindSuccessorPath(const Config& config, const joining::Standing& own) {
  const std::vector<VolumeNote> notes = NotesOfPlace(config);
  uint64_t reached = own.last_index();  // That is zero while the files cannot be read.
  for (const VolumeNote& note : notes) {
    if (note.member_id == own.member_id()) reached = std::max(reached, note.applied_index);
  }
  int64_t rollback_revision = 0;
  for (const VolumeNote& note : notes) {
    if (note.cluster_id != own.cluster_id()) continue;
    // A rollback since the successor's last run has given its writes up.
    rollback_revision = std::max(rollback_revision, note.rollback_revision);
    if (note.applied_index > reached && note.rollback_revision == rollback_revision && IsStillElsewhere(note, config))
      return note;
  }
  return std::nullopt;
}

int64_t HighestNotedRevision(const Config& config) {
  int64_t revision = 0;
  for (const VolumeNote& note : NotesOfPlace(config)) revision = std::max(revision, note.restored_revision());
  return revision;
}

}  // namespace keel::server
