#pragma once

// What a file's header says about the branch that it belongs to (branches.h). The files must be usable.

#include <algorithm>
#include <set>
#include <vector>
#include "server/upkeep/archive/catalog.h"

namespace keel::server::archive {

using FileList = std::vector<const ArchiveFile*>;
using FileSet = std::set<const ArchiveFile*>;

// A recovery or an accepted loss skips at least this many revisions.
inline constexpr int64_t kSkippedRevisionsMin = 1'000'000;
inline constexpr absl::Duration kClockSkewMax = absl::Minutes(1);  // Clocks that are in order differ by less.

inline uint64_t FirstIndex(const ArchiveFile* file) { return file->header.first.position.index; }
inline uint64_t EndIndex(const ArchiveFile* file) { return file->header.last.position.index; }
inline uint64_t EndTerm(const ArchiveFile* file) { return file->header.last.position.term; }
inline int64_t EndRevision(const ArchiveFile* file) { return file->header.last.position.revision; }
inline absl::Time EndTime(const ArchiveFile* file) { return file->header.last.time; }

inline raft::EntryId LastEntryOf(const FileHeader& file) {
  return {raft::Term(file.last.position.term), raft::Index(file.last.position.index)};
}

// Returns when the writer was last up to date with a quorum, by its own clock.
inline absl::Time ServedTime(const ArchiveFile* file) {
  return EndTime(file) - std::max(file->header.last.unconfirmed - kUpToDate, absl::ZeroDuration());
}

// Returns a time by which the file's writer had begun to archive, even if the retention has removed its first files.
inline absl::Time BeginTime(const ArchiveFile* file) { return EndTime(file) - file->header.running; }

// Terms and revisions never fall along one log.
inline bool MayPrecede(const Position& a, const Position& b) { return a.term <= b.term && a.revision <= b.revision; }

inline bool HasSkip(const ArchiveFile* file) {
  const auto entries = static_cast<int64_t>(EndIndex(file) - FirstIndex(file));
  return EndRevision(file) - file->header.first.position.revision - entries >= kSkippedRevisionsMin;
}

inline bool KnowsDirectory(const ArchiveFile* file, uint64_t directory_id) {
  return file->name.directory_id == directory_id ||
         std::ranges::count(file->header.origin.member_directories, directory_id) > 0;
}

// Returns true if the file is from behind a skip of revisions, in a cluster that lacks this directory.
inline bool HasGoneOnWithout(const ArchiveFile* file, uint64_t directory_id, int64_t revision) {
  return !KnowsDirectory(file, directory_id) && EndRevision(file) - revision >= kSkippedRevisionsMin;
}

inline FileList Without(FileList files, const FileList& others) {
  const FileSet dropped(others.begin(), others.end());
  std::erase_if(files, [&dropped](const ArchiveFile* file) { return dropped.contains(file); });
  return files;
}

inline FileList UsableFilesOf(const History& history) {
  FileList files;
  for (const ArchiveFile& file : history.files) {
    if (file.is_usable()) files.push_back(&file);
  }
  return files;
}

}  // namespace keel::server::archive
