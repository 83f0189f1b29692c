#include "server/upkeep/archive/branches.h"

#include <algorithm>
#include <cstdlib>
#include <functional>
#include <iterator>
#include <limits>
#include <map>
#include <set>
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

// Returns the term in which the side of this skip has begun: with an election, and in a recovery with the removal of
// the other members one term earlier.
uint64_t FirstTermOfSide(const ArchiveFile* skip) {
  return EndTerm(skip) - (skip->header.origin.member_directories.size() == 1 ? 1 : 0);
}

// Sorts the files around a point at which revisions were skipped into the side that has skipped and the rest.
class Skip {
 public:
  // REQUIRES: `after` is not empty.
  Skip(const FileList& before, const FileList& after)
      : side_(after),
        time_(EndTime(std::ranges::min(after, {}, EndTime))),
        first_(std::ranges::min(after, {}, EndIndex)->header.last.position) {
    FileList skips;
    std::ranges::copy_if(after, std::back_inserter(skips), HasSkip);
    // A later skip, or a base alone, does not tell from which revision this one has begun.
    std::erase_if(skips, [this](auto* file) { return file->header.first.position.revision >= first_.revision; });
    if (!skips.empty()) {
      const ArchiveFile* const shortest = std::ranges::max(skips, {}, FirstIndex);
      revision_ = shortest->header.first.position.revision;
      term_ = FirstTermOfSide(std::ranges::min(skips, {}, EndTerm));
    }
    for (const ArchiveFile* const file : before) {
      const auto is_writer = [file](auto* skip) { return skip->name.directory_id == file->name.directory_id; };
      (EndTerm(file) >= term_ && std::ranges::any_of(skips, is_writer) ? side_ : rest_).push_back(file);
    }
    shared_ = std::ranges::min(side_, {}, FirstIndex)->header.first.position;
  }

  const FileList& side() const { return side_; }
  bool HasRival() const { return std::ranges::any_of(rest_, std::bind_front(&Skip::HasServedOn, this)); }

  // Returns the files with entries that the skipping side lacks.
  FileList LeftBehind() const {
    FileList left;
    std::ranges::copy_if(rest_, std::back_inserter(left),
                         [this](auto* file) { return Differs(file) || HasServedOn(file); });
    return left;
  }

 private:
  bool Differs(const ArchiveFile* file) const {
    return EndIndex(file) > shared_.index &&
           (EndIndex(file) >= first_.index || EndRevision(file) > revision_ || EndTerm(file) >= term_);
  }
  // The time alone proves nothing, because the writer's clock may be ahead.
  bool HasServedOn(const ArchiveFile* file) const {
    return ServedTime(file) > time_ &&
           (Differs(file) || (EndIndex(file) > shared_.index && EndTerm(file) > shared_.term));
  }

  FileList side_;
  FileList rest_;
  const absl::Time time_;  // The skip is no later than these two.
  const Position first_;
  uint64_t term_ = first_.term;                             // The side's first one.
  int64_t revision_ = std::numeric_limits<int64_t>::max();  // The last one before the skip.
  Position shared_;                                         // The side's own entries come after it.
};

// Adds the files across the skips next to the `newest` file. The contradictions do not show them all: one side may end
// beyond the other one's last entry, or within the piece that has the skip.
void AddSideAcrossSkip(FileList files, const ArchiveFile* newest, FileSet* abandoned) {
  std::ranges::sort(files, {}, EndRevision);
  const auto skips = [](const ArchiveFile* a, const ArchiveFile* b) {
    return std::abs(EndRevision(a) - EndRevision(b)) >= kSkippedRevisionsMin;
  };
  auto own = std::ranges::find(files, newest);
  // Without a rival, the file only seems newer than the next skip.
  while ((own = std::adjacent_find(own, files.end(), skips)) != files.end()) {
    const Skip later({files.begin(), own + 1}, {own + 1, files.end()});
    if (later.HasRival()) {
      abandoned->insert(later.side().begin(), later.side().end());
      break;
    }
    ++own;
  }
  if (own == files.end()) --own;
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

// Returns by how much the clocks behind `ours` are proven to be ahead of those behind `theirs`. A member that is up to
// date cannot lack an entry that another one has applied.
absl::Duration FindClockLead(FileList ours, FileList theirs) {
  std::ranges::sort(ours, std::greater(), EndIndex);
  std::ranges::sort(theirs, std::greater(), EndIndex);
  absl::Duration lead = absl::ZeroDuration();
  absl::Time applied = absl::InfiniteFuture();
  auto later = theirs.begin();
  for (const ArchiveFile* const file : ours) {
    for (; later != theirs.end() && EndIndex(*later) > EndIndex(file); ++later)
      applied = std::min(applied, EndTime(*later));
    if (!file->is_base()) lead = std::max(lead, EndTime(file) - file->header.last.unconfirmed - applied);
  }
  return lead;
}

FileList FilesOfSameMembers(FileList files, const FileList& samples) {
  std::set<uint64_t> directories;
  for (const ArchiveFile* const file : samples) directories.insert(file->name.directory_id);
  std::erase_if(files, [&directories](auto* file) { return !directories.contains(file->name.directory_id); });
  return files;
}

// Returns true if the kept side may have begun before the other one has ended. Either both have served at once, or the
// clocks disagree. A side that has gone on alone for long enough is beyond doubt.
bool IsContested(const History& history, const History& branch) {
  const FileList kept = UsableFilesOf(history);
  std::set<uint64_t> ids;
  for (const ArchiveFile* const file : kept) ids.insert(BranchIdOf(*file));
  FileList left = UsableFilesOf(branch);
  std::erase_if(left, [&ids](const ArchiveFile* file) { return ids.contains(BranchIdOf(*file)); });
  if (left.empty()) return false;
  const Position& shared = std::ranges::min(left, {}, FirstIndex)->header.first.position;
  const auto is_shared = [&shared](auto* file) {
    return EndIndex(file) <= shared.index && EndTerm(file) <= shared.term;
  };
  const auto is_beyond = [&shared](auto* file) { return EndRevision(file) - shared.revision >= kSkippedRevisionsMin; };
  const bool has_skipped = std::ranges::any_of(kept, is_beyond);
  const bool is_recovery = std::ranges::any_of(left, HasSkip);
  const absl::Time forked = EndTime(std::ranges::min(left, {}, EndTime));
  // Lagging members write files from before the fork for a while, so only these show that the kept side has served.
  FileList own;
  std::ranges::copy_if(kept, std::back_inserter(own), [&](const ArchiveFile* file) {
    if (file->header.last.unconfirmed >= kNeverConfirmed || is_shared(file)) return false;
    return has_skipped ? is_beyond(file) : ServedTime(file) > forked && (is_recovery || EndTerm(file) > shared.term);
  });
  if (own.empty()) return false;
  FileList before = FilesOfSameMembers(kept, own);
  const uint64_t own_term = EndTerm(std::ranges::min(own, {}, EndTerm));
  std::erase_if(before, [&](const ArchiveFile* file) { return !is_shared(file) && EndTerm(file) >= own_term; });
  const absl::Time ended = ServedTime(std::ranges::max(left, {}, ServedTime)) +
                           FindClockLead(before, FilesOfSameMembers(UsableFilesOf(branch), left));
  // A recovery has the operator's consent. Only a side that was down meanwhile, and then held an election, overrules
  // it.
  const auto resumes = [&](const ArchiveFile* file) {
    const Moment& first = file->header.first;
    return first.time < forked && ended < EndTime(file) && first.position.term < EndTerm(file);
  };
  const bool may_overrule = !is_recovery || has_skipped || std::ranges::any_of(kept, resumes);
  const auto [first, last] = std::ranges::minmax(own, {}, ServedTime);
  return (ServedTime(first) < ended || !may_overrule) &&
         ServedTime(last) < std::max(ServedTime(first), ended) + kContestedFor;
}

std::optional<History> TakeAbandonedBranch(History* history) {
  FileList latest_first = UsableFilesOf(*history);
  std::ranges::sort(latest_first, std::greater(),
                    [](const ArchiveFile* file) { return std::pair(EndTime(file), file->name.sequence); });
  FileSet abandoned = FindSetBackFiles(latest_first);
  SortByServedTime(&latest_first);
  AddOtherSide(latest_first, &abandoned);
  if (abandoned.empty()) return std::nullopt;
  const ArchiveFile* const last = std::ranges::max(abandoned, {}, EndTime);
  const FileSet of_branch = FilesOfBranch(latest_first, abandoned);
  History branch{.id = BranchIdOf(*last), .cluster_id = history->cluster_id, .is_abandoned = true};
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
    History& kept = histories[at + count];
    if (count > 0 && IsContested(kept, histories[at + count - 1]))
      kept.contested_id = BranchIdOf(*std::ranges::max(UsableFilesOf(kept), {}, EndIndex));
  }
}

}  // namespace keel::server::archive
