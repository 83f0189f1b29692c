#include "server/upkeep/archive/branches.h"

#include <algorithm>
#include <map>
#include <set>
#include <tuple>

namespace keel::server::archive {
namespace {

using FileList = std::vector<const ArchiveFile*>;
using FileSet = std::set<const ArchiveFile*>;

constexpr int kAbandonedBranchesMax = 16;

absl::Time EndTime(const ArchiveFile* file) { return file->header.last.time; }

// Returns the earliest moment at which two of a directory's pieces begin. The directory has been set back to there.
const Moment* FindBranchPoint(const FileList& own) {
  std::set<std::tuple<uint64_t, absl::Time>> beginnings;
  const Moment* point = nullptr;
  for (const ArchiveFile* const file : own) {
    const Moment& first = file->header.first;
    if (first == file->header.last || beginnings.emplace(first.position.index, first.time).second) continue;
    if (point == nullptr || first.time < point->time) point = &first;
  }
  return point;
}

// Returns the files after `point` that do not lead to the directory's latest one. REQUIRES: that one is first in `own`.
FileList FilesOffTheChain(const FileList& own, const Moment& point) {
  std::map<uint64_t, FileList, std::greater<>> by_sequence;
  for (const ArchiveFile* const file : own) {
    if (EndTime(file) >= point.time && file->name.last_index > point.position.index)
      by_sequence[file->name.sequence].push_back(file);
  }
  FileList off;
  Moment link = own.front()->header.last;
  for (const auto& [sequence, rivals] : by_sequence) {
    const auto linked = std::ranges::find(rivals, link, [](const ArchiveFile* file) { return file->header.last; });
    const ArchiveFile* kept = linked != rivals.end() ? *linked : rivals.front();
    if (sequence > own.front()->name.sequence || (!kept->is_base() && kept->name.last_index > link.position.index))
      kept = nullptr;
    if (kept != nullptr && !kept->is_base()) link = kept->header.first;
    std::ranges::remove_copy(rivals, std::back_inserter(off), kept);
  }
  return off;
}

FileSet FindSetBackFiles(const FileList& latest_first) {
  std::map<uint64_t, FileList> by_directory;
  for (const ArchiveFile* const file : latest_first) by_directory[file->name.directory_id].push_back(file);
  FileList others;  // The files of the directories that have not been set back.
  std::map<uint64_t, const Moment*> points;
  for (const auto& [id, own] : by_directory) {
    points[id] = FindBranchPoint(own);
    if (points[id] == nullptr) others.insert(others.end(), own.begin(), own.end());
  }
  FileSet abandoned;
  for (const auto& [id, own] : by_directory) {
    const Moment* const point = points[id];
    if (point == nullptr) continue;
    const FileList off = FilesOffTheChain(own, *point);
    if (off.empty()) continue;
    const absl::Time left = EndTime(std::ranges::max(off, {}, EndTime));
    absl::Time resumed = left;
    for (const ArchiveFile* const file : own) {
      if (EndTime(file) > left) resumed = EndTime(file);
    }
    // If another member has gone on through that time, the cluster has not gone back, and this one has caught up.
    const auto goes_on = [&](const ArchiveFile* file) {
      const Moment& first = file->header.first;
      return first.position.index >= off.front()->name.last_index && first.time < resumed && resumed <= EndTime(file);
    };
    if (std::ranges::any_of(others, goes_on)) continue;
    abandoned.insert(off.begin(), off.end());
    for (const ArchiveFile* const file : others) {
      if (file->name.last_index > point->position.index && EndTime(file) < resumed) abandoned.insert(file);
    }
  }
  return abandoned;
}

// Adds the files of a recovery that was given up for the side that has not skipped revisions. They may end beyond that
// side's last entry, where nothing contradicts them. The evidence is that a quorum has confirmed that side since.
void AddGivenUpRecovery(const FileList& latest_first, FileSet* abandoned) {
  constexpr int64_t kRevisionsAheadMin = 100'000'000;  // Writes do not make that many while the clocks differ.
  FileList ahead;
  absl::Time confirmed = absl::InfinitePast();
  for (const ArchiveFile* const file : latest_first) {
    const Moment& last = file->header.last;
    if (last.position.revision - latest_first.front()->header.last.position.revision >= kRevisionsAheadMin) {
      ahead.push_back(file);
    } else {
      confirmed = std::max(confirmed, last.time - last.unconfirmed);
    }
  }
  if (!ahead.empty() && confirmed > EndTime(ahead.back())) abandoned->insert(ahead.begin(), ahead.end());
}

// Adds the files that contradict a later one. Terms and revisions never fall along one log.
void AddContradictedFiles(const FileList& latest_first, FileSet* abandoned) {
  const auto precedes = [](const Position& a, const Position& b) {
    return a.term <= b.term && a.revision <= b.revision;
  };
  std::map<uint64_t, Position> kept;
  for (const ArchiveFile* const file : latest_first) {
    const Position& last = file->header.last.position;
    const auto from = kept.lower_bound(last.index);
    const auto after = kept.upper_bound(last.index);
    if ((from != kept.end() && !precedes(last, from->second)) ||
        (after != kept.begin() && !precedes(std::prev(after)->second, last)))
      abandoned->insert(file);
    if (!abandoned->contains(file)) kept.emplace(last.index, last);
  }
}

std::optional<History> TakeAbandonedBranch(History* history) {
  FileList latest_first;
  for (const ArchiveFile& file : history->files) {
    if (file.is_usable()) latest_first.push_back(&file);
  }
  std::ranges::sort(latest_first, std::greater(),
                    [](const ArchiveFile* file) { return std::pair(EndTime(file), file->name.sequence); });
  FileSet abandoned = FindSetBackFiles(latest_first);
  AddGivenUpRecovery(latest_first, &abandoned);
  AddContradictedFiles(latest_first, &abandoned);
  if (abandoned.empty()) return std::nullopt;
  const ArchiveFile* const last = std::ranges::max(abandoned, {}, EndTime);
  History branch{
      .id = last->name.directory_id ^ last->name.checksum, .cluster_id = history->cluster_id, .is_abandoned = true};
  std::vector<ArchiveFile> kept;
  for (const ArchiveFile& file : history->files) {
    if (file.is_usable() && EndTime(&file) <= EndTime(last)) branch.files.push_back(file);
    if (!abandoned.contains(&file)) kept.push_back(file);
  }
  history->files = std::move(kept);
  history->abandoned_id = branch.id;
  return branch;
}

// A recovery removes the other members, and any accepted loss skips revisions.
bool MayLeaveBehind(const FileHeader& piece, const FileHeader& other) {
  constexpr int64_t kSkippedRevisionsMin = 1'000'000;
  const Position& first = piece.first.position;
  const Position& last = piece.last.position;
  const Position& end = other.last.position;
  if (end.index <= first.index || end.index > last.index || end.term >= last.term) return false;
  return std::ranges::count(piece.origin.member_directories, other.origin.directory_id) == 0 ||
         last.revision - std::max(first.revision, end.revision) >= kSkippedRevisionsMin;
}

}  // namespace

void DropFilesAtForks(History* history) {
  const FileList pieces = UsableFiles(*history, FileKind::kPiece);
  std::vector<FileHeader> turns;  // The term changes within these pieces.
  std::set<uint64_t> ends;
  for (const ArchiveFile* const piece : pieces) {
    if (piece->header.first.position.term != piece->header.last.position.term) turns.push_back(piece->header);
    ends.insert(piece->name.last_index);
  }
  std::erase_if(history->files, [&](const ArchiveFile& file) {
    return file.is_usable() && std::ranges::any_of(turns, [&](const FileHeader& turn) {
             // A member that has begun to archive just then lacks the entries before, and has a base instead.
             const uint64_t begin = turn.first.position.index;
             const bool is_needed = file.header.first.position.index < begin && !ends.contains(begin);
             return turn.origin.directory_id != file.name.directory_id && !is_needed &&
                    MayLeaveBehind(turn, file.header);
           });
  });
}

void SeparateBranches(Catalog* catalog) {
  std::vector<History>& histories = catalog->histories;
  for (auto at = std::ssize(histories) - 1; at >= 0; --at) {
    // An abandoned branch may itself have followed an earlier one.
    for (int count = 0; count < kAbandonedBranchesMax; ++count) {
      std::optional<History> branch = TakeAbandonedBranch(&histories[at]);
      if (!branch.has_value()) break;
      histories.insert(histories.begin() + at, *std::move(branch));
    }
  }
}

}  // namespace keel::server::archive
