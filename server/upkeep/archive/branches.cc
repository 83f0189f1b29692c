#include "server/upkeep/archive/branches.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <limits>
#include <map>
#include <set>
#include <tuple>
#include "server/upkeep/archive/contest.h"
#include "server/upkeep/archive/file_facts.h"
#include "server/upkeep/archive/skips.h"

namespace keel::server::archive {
namespace {

constexpr int kAbandonedBranchesMax = 16;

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

// A member without a quorum writes files too, which say nothing about the side that serves. They count only if the
// member has gone on from them.
void SortByServedTime(FileList* latest_first) {
  std::map<std::tuple<uint64_t, uint64_t, absl::Time>, absl::Time> continued;
  std::map<const ArchiveFile*, absl::Time> times;
  for (const ArchiveFile* const file : *latest_first) {
    absl::Time& time = times[file] = ServedTime(file);
    const auto next = continued.find({file->name.directory_id, EndIndex(file), EndTime(file)});
    if (next != continued.end()) time = std::max(time, std::min(next->second, EndTime(file)));
    if (!file->is_base())
      continued.try_emplace({file->name.directory_id, FirstIndex(file), file->header.first.time}, time);
  }
  std::ranges::stable_sort(*latest_first, std::greater(), [&times](const ArchiveFile* file) { return times[file]; });
}

// Returns the files that are not on the branch of `end`, or on the one that has served last if that is null. The
// contradictions do not show them all: a side may end beyond the other one's last entry, or within a piece with a skip.
FileSet FindOtherBranches(FileList files, const ArchiveFile* end) {
  std::ranges::sort(files, std::greater(),
                    [](const ArchiveFile* file) { return std::pair(EndTime(file), file->name.sequence); });
  FileSet others = FindSetBackFiles(files);
  SortByServedTime(&files);
  std::stable_partition(files.begin(), files.end(), [end](const ArchiveFile* file) { return file == end; });
  const auto is_other = [&others](const ArchiveFile* file) { return others.contains(file); };
  std::erase_if(files, is_other);
  if (files.empty()) return others;
  AddGivenUpSides(files, files.front(), /*needs_rival=*/end == nullptr, &others);
  // A side that was given up must be gone before the skip with which it has begun is looked at.
  for (int64_t below = std::numeric_limits<int64_t>::max(); below > 0;) {
    std::erase_if(files, is_other);
    below = AddSideLeftBehind(files, below, &others);
    // An abandoned side's piece from before its skip can look like one of the kept side, and would then make the kept
    // side's older files look contradicted. So a trial pass finds the abandoned skips, and their first pieces go first.
    FileSet doomed = others;
    AddContradictedFiles(files, &doomed);
    AddBeginningsOfSides(files, doomed, &others);
    AddContradictedFiles(files, &others);
  }
  return others;
}

// Takes the abandoned files out of `history`, and returns their branches, of which the oldest is first.
std::vector<History> TakeAbandonedBranches(History* history) {
  const FileList all = UsableFilesOf(*history);
  const FileSet abandoned = FindOtherBranches(all, nullptr);
  FileList left(abandoned.begin(), abandoned.end());
  std::vector<History> branches;
  for (int count = 0; count < kAbandonedBranchesMax && !left.empty(); ++count) {
    const ArchiveFile* const end = std::ranges::max(
        left, {}, [](const ArchiveFile* file) { return std::pair(EndTime(file), file->name.sequence); });
    FileList files = all;
    std::erase_if(files, [end](const ArchiveFile* file) { return EndTime(file) > EndTime(end); });
    const FileSet others = FindOtherBranches(files, end);
    std::erase_if(files, [&others](const ArchiveFile* file) { return others.contains(file); });
    std::erase_if(left, [&](const ArchiveFile* file) { return file == end || !others.contains(file); });
    History branch{.id = BranchIdOf(*end), .cluster_id = history->cluster_id, .is_abandoned = true};
    for (const ArchiveFile* const file : files) branch.files.push_back(*file);
    if (!branch.files.empty()) branches.insert(branches.begin(), std::move(branch));
  }
  if (branches.empty()) return branches;
  std::vector<ArchiveFile> kept;
  for (const ArchiveFile& file : history->files) {
    if (!abandoned.contains(&file)) kept.push_back(file);
  }
  history->files = std::move(kept);
  return branches;
}

// Sets the history's `abandoned_id` to the last branch that contests it, or else to the last branch. Sets its
// `contested_id` if any branch contests it.
void NoteBranches(const std::vector<History>& branches, absl::Time now, History* history) {
  for (const History& branch : branches) {
    const bool is_ahead = EndTime(std::ranges::max(UsableFilesOf(*history), {}, EndTime)) > now + kClockSkewMax;
    const bool is_contested = is_ahead || IsContested(*history, branch);
    if (is_contested) history->contested_id = BranchIdOf(*std::ranges::max(UsableFilesOf(*history), {}, EndIndex));
    if (is_contested || !history->is_contested()) history->abandoned_id = branch.id;
  }
}

// A recovery removes the other members, and any accepted loss skips revisions.
bool MayLeaveBehind(const FileHeader& piece, const FileHeader& other) {
  const Position& first = piece.first.position;
  const Position& last = piece.last.position;
  const Position& end = other.last.position;
  if (end.index <= first.index || end.index > last.index) return false;
  // A side that has gone on by itself may have reached any term.
  if (last.revision - std::max(first.revision, end.revision) >= kSkippedRevisionsMin) return true;
  return end.term < last.term && std::ranges::count(piece.origin.member_directories, other.origin.directory_id) == 0;
}

}  // namespace

uint64_t BranchIdOf(const ArchiveFile& file) { return file.name.directory_id ^ file.name.checksum; }

void DropFilesAtForks(History* history) {
  const FileList pieces = UsableFiles(*history, FileKind::kPiece);
  std::vector<FileHeader> turns;  // The term changes or revisions are skipped within these pieces.
  std::set<uint64_t> ends;
  for (const ArchiveFile* const piece : pieces) {
    if (piece->header.first.position.term != piece->header.last.position.term || HasSkip(piece))
      turns.push_back(piece->header);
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

void SeparateBranches(Catalog* catalog, absl::Time now) {
  std::vector<History>& histories = catalog->histories;
  for (auto at = std::ssize(histories) - 1; at >= 0; --at) {
    const std::vector<History> branches = TakeAbandonedBranches(&histories[at]);
    NoteBranches(branches, now, &histories[at]);
    histories.insert(histories.begin() + at, branches.begin(), branches.end());
  }
}

}  // namespace keel::server::archive
