#include "server/upkeep/archive/branches.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <limits>
#include <map>
#include <optional>
#include <ranges>
#include <set>
#include <tuple>
#include <utility>
#include "server/upkeep/archive/contest.h"
#include "server/upkeep/archive/file_facts.h"
#include "server/upkeep/archive/forks.h"
#include "server/upkeep/archive/known_log.h"
#include "server/upkeep/archive/lost_side.h"
#include "server/upkeep/archive/skips.h"

namespace keel::server::archive {
namespace {

constexpr size_t kAbandonedBranchesMax = 16;

const ArchiveFile* LastOf(const FileList& files) {
  return std::ranges::max(files, {}, [](auto* file) { return std::pair(EndTime(file), file->name.sequence); });
}

bool GoesOnFrom(const ArchiveFile* next, const ArchiveFile* file) {
  return FirstIndex(next) == EndIndex(file) && next->header.first.position.term == EndTerm(file) &&
         next->header.first.position.revision == EndRevision(file);
}

// Returns a file of `kept`, which is by last index, that cannot be on one log with `file`, or null.
const ArchiveFile* FindContradiction(const ArchiveFile* file, const std::map<uint64_t, const ArchiveFile*>& kept) {
  const Position& last = file->header.last.position;
  if (const auto from = kept.lower_bound(last.index);
      from != kept.end() && (!MayPrecede(last, from->second->header.last.position) ||
                             HaveForkedWithinTerm(file->header, from->second->header)))
    return from->second;
  const auto after = kept.upper_bound(last.index);
  const ArchiveFile* const before = after != kept.begin() ? std::prev(after)->second : nullptr;
  if (before == nullptr) return nullptr;
  return HaveForkedWithinTerm(before->header, file->header) || !MayPrecede(before->header.last.position, last)
             ? before
             : nullptr;
}

// Returns the last past that the writer of `end` has put into one of the `files`, or an empty one.
joining::Past PastBehind(const ArchiveFile* end, FileList files) {
  std::erase_if(files, [end](const ArchiveFile* file) {
    return file->header.writer_process != end->header.writer_process || file->header.past.empty();
  });
  std::ranges::sort(files, std::greater(), [](const ArchiveFile* file) { return file->name.sequence; });
  for (const ArchiveFile* const file : files) {
    joining::Past past = PastIn(file->header);
    // A process that was set back with its memory has had another ancestry before.
    if (!RulesOutEndOf(past.ancestry(), end->header)) return past;
  }
  return {};
}

// Adds the files that contradict a later one. Across a gap only the ancestry of the latest one can show that.
// A directory's further files may lie beyond the kept side's last entry, where nothing contradicts them. So they are
// added too, if the directory has ended before that side's file.
void AddContradictedFiles(const FileList& latest_first, FileSet* abandoned) {
  if (latest_first.empty()) return;
  const joining::Past past = PastBehind(latest_first.front(), latest_first);
  std::map<uint64_t, const ArchiveFile*> kept;
  std::map<uint64_t, FileList> later;  // The kept files by directory, the latest first.
  for (const ArchiveFile* const file : latest_first) {
    FileList& further = later[file->name.directory_id];
    const ArchiveFile* rival = FindContradiction(file, kept);
    if (rival == nullptr && RulesOutEndOf(past.ancestry(), file->header)) rival = latest_first.front();
    if (rival != nullptr) {
      abandoned->insert(file);
      if (further.empty() || EndTime(further.front()) >= ServedTime(rival) || !GoesOnFrom(further.back(), file))
        continue;
      abandoned->insert(further.begin(), further.end());
      for (const ArchiveFile* const each : std::exchange(further, {})) {
        if (const auto at = kept.find(EndIndex(each)); at != kept.end() && at->second == each) kept.erase(at);
      }
    } else if (!abandoned->contains(file)) {
      kept.emplace(EndIndex(file), file);
      further.push_back(file);
    }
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
  FileSet others;
  SortByServedTime(&files);
  std::stable_partition(files.begin(), files.end(), [end](const ArchiveFile* file) { return file == end; });
  const auto is_other = [&others](const ArchiveFile* file) { return others.contains(file); };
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

// Returns the branches of files that no directory has written twice. The one that has served last comes first.
std::vector<FileList> FindBranches(const FileList& all) {
  const FileSet abandoned = FindOtherBranches(all, nullptr);
  std::vector<FileList> branches = {all};
  std::erase_if(branches.front(), [&abandoned](const ArchiveFile* file) { return abandoned.contains(file); });
  FileList left(abandoned.begin(), abandoned.end());
  while (branches.size() <= kAbandonedBranchesMax && !left.empty()) {
    const ArchiveFile* const end = LastOf(left);
    FileList& files = branches.emplace_back(all);
    std::erase_if(files, [end](const ArchiveFile* file) { return EndTime(file) > EndTime(end); });
    const FileSet others = FindOtherBranches(files, end);
    std::erase_if(files, [&others](const ArchiveFile* file) { return others.contains(file); });
    std::erase_if(left, [&](const ArchiveFile* file) { return file == end || !others.contains(file); });
  }
  return branches;
}

// Takes the abandoned files out of `history`, and returns their branches, of which the oldest is first.
std::vector<History> TakeAbandonedBranches(History* history) {
  const std::vector<FileList> sides = SplitAtForks(UsableFilesOf(*history));
  std::vector<History> branches;
  std::optional<FileSet> kept;
  FileSet listed;
  for (auto side = sides.rbegin(); side != sides.rend(); ++side) {
    for (const FileList& files : FindBranches(*side)) {
      FileList own;
      std::ranges::copy_if(files, std::back_inserter(own),
                           [&listed](auto* file) { return listed.insert(file).second; });
      if (!kept.has_value()) {
        kept = listed;
      } else if (!own.empty()) {
        History branch{.id = BranchIdOf(*LastOf(own)), .cluster_id = history->cluster_id, .is_abandoned = true};
        for (const ArchiveFile* const file : files) branch.files.push_back(*file);
        branches.insert(branches.begin(), std::move(branch));
      }
    }
  }
  if (branches.empty()) return branches;
  std::vector<ArchiveFile> files;
  for (const ArchiveFile& file : history->files) {
    if (!file.is_usable() || kept->contains(&file)) files.push_back(file);
  }
  history->files = std::move(files);
  return branches;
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

// A recovery skips revisions before it serves. So the `kept` side has had none if it has a whole piece without a skip
// from after the fork. A later term or writes show that, and both must if that side has skipped since.
bool HasGoneOnUnasked(const FileList& kept, const FileList& left) {
  const uint64_t fork_term = std::ranges::min(left, {}, FirstIndex)->header.first.position.term;
  const int64_t skipped = EndRevision(std::ranges::max(left, {}, EndRevision)) + kSkippedRevisionsMin;
  const absl::Time forked = EndTime(std::ranges::min(left, {}, EndTime));
  const bool has_skipped = std::ranges::any_of(kept, [skipped](auto* file) { return EndRevision(file) >= skipped; });
  return std::ranges::any_of(kept, [&](const ArchiveFile* file) {
    const Position& first = file->header.first.position;
    if (file->is_base() || EndRevision(file) >= skipped || EndTime(file) <= forked) return false;
    const bool is_later = first.term > fork_term;
    const bool has_writes = EndRevision(file) > first.revision;
    return has_skipped ? is_later && has_writes : is_later || (has_writes && first.term == EndTerm(file));
  });
}

// Returns true if one process has gone back in its sequence numbers on the `kept` side, and has then gone on. A voter
// that is set back alone stops as soon as it hears from its leader.
bool HasGoneOnRewound(const FileList& kept, const History& branch, const FileList& left) {
  const auto key = [](const ArchiveFile* file) { return std::pair(file->header.writer_process, file->name.sequence); };
  std::map<std::pair<uint64_t, uint64_t>, const ArchiveFile*> lost;
  for (const ArchiveFile* const file : left) lost[key(file)] = file;
  std::set<std::pair<uint64_t, uint64_t>> used;
  std::ranges::transform(kept, std::inserter(used, used.end()), key);
  const std::set<uint64_t> shared = IdsOf(UsableFilesOf(branch));
  return std::ranges::any_of(kept, [&](const ArchiveFile* file) {
    const auto [process, sequence] = key(file);
    const auto next = lost.lower_bound({process, sequence});
    if (process == 0 || next == lost.end() || next->first.first != process || !used.contains({process, sequence + 1}))
      return false;
    // The retention may have removed the lost file with that number. A later one is then behind this one.
    const ArchiveFile* const other = next->second;
    const bool is_ahead = !file->is_base() && !other->is_base() && !shared.contains(BranchIdOf(*file)) &&
                          (EndIndex(file) > EndIndex(other) || EndTime(file) > EndTime(other));
    return other->name.sequence == sequence || is_ahead;
  });
}

// `own` has the files that only this branch has, and `log` is that of the `kept` side.
std::optional<LossNote> FindUnaskedLoss(const FileList& kept, const KnownLog& log, FileList own) {
  // Members that know that they are older copies skip revisions too, but record no consent.
  std::erase_if(own, [&log, is_unasked = HasGoneOnUnasked(kept, own)](const ArchiveFile* file) {
    return !(is_unasked || log.Lacks(file->header)) || HasWritesOf(log.ancestry(), file->header);
  });
  return own.empty() ? std::nullopt : std::optional(LastLossOf(own));
}

// Fills in the history's `branches` and `contested_id`.
void NoteBranches(const std::vector<History>& abandoned, absl::Time now, History* history) {
  const FileList kept = UsableFilesOf(*history);
  const KnownLog log(LastPastOf(*history));
  const bool is_ahead = EndTime(LastOf(kept)) > now + kClockSkewMax;
  std::set<uint64_t> listed = IdsOf(kept);
  for (const History& side : abandoned | std::views::reverse) {
    FileList own = UsableFilesOf(side);
    std::erase_if(own, [&listed](const ArchiveFile* file) { return !listed.insert(BranchIdOf(*file)).second; });
    if (side.is_caught_up_with) continue;
    Branch& branch = *history->branches.insert(history->branches.begin(),
                                               {.id = side.id, .is_rival = is_ahead || IsContested(*history, side)});
    if (own.empty()) continue;
    for (const ArchiveFile* const file : own) {
      branch.from = std::min(branch.from, file->header.earliest);
      branch.until = std::max(branch.until, file->header.latest);
    }
    branch.is_rewound = HasGoneOnRewound(kept, side, own);
    branch.loss = branch.is_rewound ? LastLossOf(own) : FindUnaskedLoss(kept, log, own);
    if (branch.is_rewound) branch.loss->process = side.id;
  }
  if (std::ranges::none_of(history->branches, &Branch::is_rival)) return;
  history->contested_id = IdOfKeptBranch(*history);
  for (Branch& branch : history->branches) branch.loss.reset();
}

}  // namespace

uint64_t BranchIdOf(const ArchiveFile& file) { return file.name.directory_id ^ file.name.checksum; }

uint64_t IdOfKeptBranch(const History& history) {
  return BranchIdOf(*std::ranges::max(UsableFilesOf(history), {}, EndIndex));
}

joining::Past LastPastOf(const History& history) {
  const FileList files = UsableFilesOf(history);
  return files.empty() ? joining::Past() : PastBehind(LastOf(files), files);
}

std::set<uint64_t> IdsOf(const FileList& files) {
  std::set<uint64_t> ids;
  for (const ArchiveFile* const file : files) ids.insert(BranchIdOf(*file));
  return ids;
}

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
    std::vector<History> branches = TakeAbandonedBranches(&histories[at]);
    if (branches.empty()) continue;
    for (History& branch : branches) branch.is_caught_up_with = HasCaughtUpWith(histories[at], branch);
    NoteBranches(branches, now, &histories[at]);
    histories.insert(histories.begin() + at, branches.begin(), branches.end());
  }
}

}  // namespace keel::server::archive
