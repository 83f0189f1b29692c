#include "server/upkeep/archive/branches.h"

#include <algorithm>
#include <cstdlib>
#include <functional>
#include <iterator>
#include <map>
#include <set>
#include <string>
#include <tuple>

namespace keel::server::archive {
namespace {

using FileList = std::vector<const ArchiveFile*>;
using FileSet = std::set<const ArchiveFile*>;

constexpr int kAbandonedBranchesMax = 16;
// A recovery or an accepted loss skips revisions. One piece never has this many writes.
constexpr int64_t kSkippedRevisionsMin = 1'000'000;
constexpr absl::Duration kContestedFor = absl::Hours(24);

absl::Time EndTime(const ArchiveFile* file) { return file->header.last.time; }
uint64_t FirstIndex(const ArchiveFile* file) { return file->header.first.position.index; }
uint64_t EndTerm(const ArchiveFile* file) { return file->header.last.position.term; }
uint64_t EndIndex(const ArchiveFile* file) { return file->header.last.position.index; }
int64_t EndRevision(const ArchiveFile* file) { return file->header.last.position.revision; }
bool HasSkip(const ArchiveFile* file) {
  return EndRevision(file) - file->header.first.position.revision >= kSkippedRevisionsMin;
}
// Returns when the writer was last up to date with a quorum, by its own clock.
absl::Time ServedTime(const ArchiveFile* file) {
  return EndTime(file) - std::max(file->header.last.unconfirmed - kUpToDate, absl::ZeroDuration());
}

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

// A side begins before its skip, possibly in an earlier piece: with an election, and in a recovery with the removal of
// the other members one term earlier.
bool LeadsToSkip(const ArchiveFile* file, const ArchiveFile* skip) {
  if (file->name.directory_id != skip->name.directory_id) return false;
  const bool is_alone = file->header.origin.member_directories.size() == 1;
  return EndTerm(file) + (is_alone ? 1 : 0) >= EndTerm(skip);
}

// Sorts the files around a point at which revisions were skipped into the side that has skipped and the rest.
class Skip {
 public:
  // REQUIRES: `after` is not empty.
  Skip(const FileList& before, const FileList& after)
      : side_(after),
        time_(EndTime(std::ranges::min(after, {}, EndTime))),
        index_(EndIndex(std::ranges::min(after, {}, EndIndex))) {
    FileList skips;
    std::ranges::copy_if(after, std::back_inserter(skips), HasSkip);
    for (const ArchiveFile* const file : before)
      (std::ranges::any_of(skips, std::bind_front(LeadsToSkip, file)) ? side_ : rest_).push_back(file);
    shared_index_ = FirstIndex(std::ranges::min(side_, {}, FirstIndex));
    for (const ArchiveFile* const file : rest_) {
      if (HasServedOn(file)) rivals_.insert(file->name.directory_id);
    }
  }

  const FileList& side() const { return side_; }
  bool has_rival() const { return !rivals_.empty(); }

  // Returns the files that have entries which the skipping side lacks, or may lack.
  FileList LeftBehind() const {
    FileList left;
    std::ranges::copy_if(rest_, std::back_inserter(left), [this](const ArchiveFile* file) {
      const bool is_rivals = rivals_.contains(file->name.directory_id) && FirstIndex(file) >= shared_index_;
      return EndIndex(file) >= index_ || HasServedOn(file) || (is_rivals && EndIndex(file) > shared_index_);
    });
    return left;
  }

 private:
  // The time alone proves nothing, because the writer's clock may be ahead.
  bool HasServedOn(const ArchiveFile* file) const { return EndIndex(file) > shared_index_ && ServedTime(file) > time_; }

  FileList side_;
  FileList rest_;
  const absl::Time time_;  // The skip is no later than these two.
  const uint64_t index_;
  uint64_t shared_index_ = 0;
  std::set<uint64_t> rivals_;  // These directories have served on without the skip.
};

// Adds the files across the skips next to the `newest` file. The contradictions do not show them all: one side may end
// beyond the other one's last entry, or within the piece that has the skip.
void AddSideAcrossSkip(FileList files, const ArchiveFile* newest, FileSet* abandoned) {
  std::ranges::sort(files, {}, EndRevision);
  const auto skips = [](const ArchiveFile* a, const ArchiveFile* b) {
    return std::abs(EndRevision(a) - EndRevision(b)) >= kSkippedRevisionsMin;
  };
  const auto own = std::ranges::find(files, newest);
  if (const auto last = std::adjacent_find(own, files.end(), skips); last != files.end()) {
    const Skip later({files.begin(), last + 1}, {last + 1, files.end()});
    if (later.has_rival()) abandoned->insert(later.side().begin(), later.side().end());
  }
  const auto first = std::adjacent_find(std::make_reverse_iterator(own + 1), files.rend(), skips);
  if (first == files.rend()) return;
  const FileList left = Skip({files.begin(), first.base() - 1}, {first.base() - 1, own + 1}).LeftBehind();
  abandoned->insert(left.begin(), left.end());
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

// Adds the files that do not belong to the side of the first one that is left.
void AddOtherSide(FileList latest_first, FileSet* abandoned) {
  std::erase_if(latest_first, [abandoned](const ArchiveFile* file) { return abandoned->contains(file); });
  if (latest_first.empty()) return;
  AddSideAcrossSkip(latest_first, latest_first.front(), abandoned);
  AddContradictedFiles(latest_first, abandoned);
}

// Returns the abandoned files and those that lead to them. The kept side may have written at the same time.
FileSet FilesOfBranch(FileList latest_first, const FileSet& abandoned) {
  const absl::Time end = EndTime(std::ranges::max(abandoned, {}, EndTime));
  std::erase_if(latest_first, [end](const ArchiveFile* file) { return EndTime(file) > end; });
  const auto own = std::ranges::find_if(latest_first, [&abandoned](auto* file) { return abandoned.contains(file); });
  std::rotate(latest_first.begin(), own, own + 1);
  FileSet foreign;
  AddOtherSide(latest_first, &foreign);
  std::erase_if(latest_first, [&](auto* file) { return foreign.contains(file) && !abandoned.contains(file); });
  return {latest_first.begin(), latest_first.end()};
}

FileList UsableFilesOf(const History& history) {
  FileList files;
  for (const ArchiveFile& file : history.files) {
    if (file.is_usable()) files.push_back(&file);
  }
  return files;
}

// Returns true if the clocks have chosen between sides that seem to have served at once. Either they have, or the
// clocks disagree. A side that has gone on alone for long enough is beyond doubt.
bool IsContested(const History& history, const History& branch) {
  const FileList kept = UsableFilesOf(history);
  std::set<std::string> names;
  for (const ArchiveFile* const file : kept) names.insert(file->name.ToString());
  FileList left = UsableFilesOf(branch);
  std::erase_if(left, [&names](const ArchiveFile* file) { return names.contains(file->name.ToString()); });
  if (left.empty()) return false;
  const ArchiveFile* const first = std::ranges::min(left, {}, EndTime);
  const Position& shared = std::ranges::min(left, {}, FirstIndex)->header.first.position;
  const absl::Time ended = ServedTime(std::ranges::max(left, {}, ServedTime));
  const auto is_beyond = [first](auto* file) { return EndRevision(file) - EndRevision(first) >= kSkippedRevisionsMin; };
  const bool has_skipped = std::ranges::any_of(kept, is_beyond);
  const bool is_recovery = std::ranges::any_of(left, HasSkip);
  // Lagging members write files from before the fork for a while, so only these show that the kept side has served.
  const auto is_own = [&](const ArchiveFile* file) {
    if (file->header.last.unconfirmed >= kNeverConfirmed) return false;
    if (has_skipped) return is_beyond(file);
    return ServedTime(file) > EndTime(first) && EndIndex(file) > shared.index &&
           (is_recovery || EndTerm(file) > shared.term);
  };
  // A recovery has the operator's consent, so a wrong clock must not overrule it. Its term ends all earlier ones.
  const auto outlives = [&](const ArchiveFile* file) {
    return EndTerm(file) <= shared.term && ServedTime(file) > EndTime(first);
  };
  const bool outlives_recovery = is_recovery && std::ranges::any_of(kept, outlives);
  absl::Time began = absl::InfiniteFuture();
  for (const ArchiveFile* const file : kept) {
    if (is_own(file)) began = std::min(began, ServedTime(file));
  }
  const absl::Duration alone = ServedTime(std::ranges::max(kept, {}, ServedTime)) - std::max(began, ended);
  return (outlives_recovery || began < ended) && alone < kContestedFor;
}

std::optional<History> TakeAbandonedBranch(History* history) {
  FileList latest_first = UsableFilesOf(*history);
  std::ranges::sort(latest_first, std::greater(),
                    [](const ArchiveFile* file) { return std::pair(EndTime(file), file->name.sequence); });
  FileSet abandoned = FindSetBackFiles(latest_first);
  // A member without a quorum writes files too, which say nothing about the side that serves.
  std::ranges::stable_sort(latest_first, std::greater(), ServedTime);
  AddOtherSide(latest_first, &abandoned);
  if (abandoned.empty()) return std::nullopt;
  const ArchiveFile* const last = std::ranges::max(abandoned, {}, EndTime);
  const FileSet of_branch = FilesOfBranch(latest_first, abandoned);
  History branch{
      .id = last->name.directory_id ^ last->name.checksum, .cluster_id = history->cluster_id, .is_abandoned = true};
  std::vector<ArchiveFile> kept;
  for (const ArchiveFile& file : history->files) {
    if (of_branch.contains(&file)) branch.files.push_back(file);
    if (!abandoned.contains(&file)) kept.push_back(file);
  }
  history->files = std::move(kept);
  history->abandoned_id = branch.id;
  return branch;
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

void SeparateBranches(Catalog* catalog) {
  std::vector<History>& histories = catalog->histories;
  for (auto at = std::ssize(histories) - 1; at >= 0; --at) {
    // An abandoned branch may itself have followed an earlier one.
    int count = 0;
    for (; count < kAbandonedBranchesMax; ++count) {
      std::optional<History> branch = TakeAbandonedBranch(&histories[at]);
      if (!branch.has_value()) break;
      histories.insert(histories.begin() + at, *std::move(branch));
    }
    if (count > 0) histories[at + count].is_contested = IsContested(histories[at + count], histories[at + count - 1]);
  }
}

}  // namespace keel::server::archive
