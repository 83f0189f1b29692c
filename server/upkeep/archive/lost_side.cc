#include "server/upkeep/archive/lost_side.h"

#include <map>
#include <set>
#include <utility>
#include "server/cluster/peer/ancestry.h"
#include "server/cluster/peer/marks.h"
#include "server/upkeep/archive/branches.h"
#include "server/upkeep/archive/known_log.h"

namespace keel::server::archive {
namespace {

const ArchiveFile* FurthestOf(const FileList& files) {
  return std::ranges::max(files, {}, [](const ArchiveFile* file) { return std::pair(EndTerm(file), EndIndex(file)); });
}

// A process that was set back with its memory has written on several branches.
bool IsRewound(const FileList& own) {
  std::set<uint64_t> sequences;
  return std::ranges::any_of(own,
                             [&](const ArchiveFile* file) { return !sequences.insert(file->name.sequence).second; });
}

// Returns the files that this process's log does not rule out. Those of versions before 0.4 name no process.
FileList CompatibleWith(uint64_t process, FileList files) {
  if (process == 0) return files;
  joining::Ancestry ancestry;
  std::map<uint64_t, joining::Marks::Mark> digests;
  for (const ArchiveFile* const file : files) {
    if (file->header.writer_process != process) continue;
    if (!file->header.past.empty()) ancestry = MergeAncestries(ancestry, PastIn(file->header).ancestry());
    ExtendAncestry(TermOf(LastEntryOf(file->header), file->header.leader_process), &ancestry);
    for (const joining::Marks marks = MarksIn(file->header); const auto& mark : marks.marks())
      digests[mark.index()] = mark;
  }
  ancestry.clear_marks();
  for (const auto& [index, mark] : digests) *ancestry.mutable_marks()->add_marks() = mark;
  std::map<uint64_t, uint64_t> forked;  // A process's first file with other marks. Its later ones may share none.
  for (const ArchiveFile* const file : files) {
    if (FindFork(MarksIn(file->header), ancestry.marks()).has_value())
      forked.try_emplace(file->header.writer_process, EndIndex(file));
  }
  std::erase_if(files, [&](const ArchiveFile* file) {
    const auto fork = forked.find(file->header.writer_process);
    return file->header.writer_process != process &&
           (RulesOutEndOf(ancestry, file->header) || (fork != forked.end() && EndIndex(file) >= fork->second));
  });
  return files;
}

// Returns the branch of the file that ends at this time, up to that file.
std::optional<LostSide> FindBranchThatEndsAt(const Catalog& catalog, absl::Time time) {
  Catalog separated{.histories = catalog.histories};
  SeparateBranches(&separated, absl::InfiniteFuture());
  const auto is_end = [time](const ArchiveFile& file) { return file.is_usable() && EndTime(&file) == time; };
  const auto branch = std::ranges::find_if(
      separated.histories, [&](const History& each) { return std::ranges::any_of(each.files, is_end); });
  if (branch == separated.histories.end()) return std::nullopt;
  std::set<uint64_t> ids;
  for (const ArchiveFile& file : branch->files) ids.insert(BranchIdOf(file));
  LostSide side;
  for (const History& history : catalog.histories) {
    for (const ArchiveFile* const file : UsableFilesOf(history)) {
      if (!ids.contains(BranchIdOf(*file)) || EndTime(file) > time) continue;
      side.files.insert(file);
      if (is_end(*file)) side.end = file;
    }
  }
  return side;
}

}  // namespace

LossNote LastLossOf(const FileList& lost) {
  const uint64_t last = std::ranges::max(lost, {}, EndTime)->header.writer_process;
  // The member that has written last may have lagged.
  const uint64_t process = FurthestOf(CompatibleWith(last, lost))->header.writer_process;
  const FileList side = CompatibleWith(process, lost);
  const auto [first, end] = std::ranges::minmax(side, {}, EndTime);
  return {.cluster_id = end->name.cluster_id,
          .since = EndTime(first) - absl::Microseconds(1),
          .archived_by = EndTime(end),
          .revision = EndRevision(std::ranges::max(side, {}, EndRevision)),
          .process = process};
}

std::optional<LostSide> FindSideOfLoss(const Catalog& catalog, const LossNote& note) {
  if (note.process == 0) return std::nullopt;
  for (const History& history : catalog.histories) {
    FileList files = UsableFilesOf(history);
    FileList own = files;
    std::erase_if(own, [&note](const ArchiveFile* file) { return file->header.writer_process != note.process; });
    if (own.empty()) continue;
    if (IsRewound(own)) break;
    files = CompatibleWith(note.process, std::move(files));
    const ArchiveFile* const end = std::ranges::max(
        own, {}, [](const ArchiveFile* file) { return std::pair(EndIndex(file), file->name.sequence); });
    // The process has not known what follows its last entry, so only its leader's further entries count.
    std::erase_if(files, [end](const ArchiveFile* file) {
      return EndIndex(file) > EndIndex(end) &&
             (EndTerm(file) != EndTerm(end) || file->header.leader_process != end->header.leader_process);
    });
    return LostSide{end, {files.begin(), files.end()}};
  }
  return FindBranchThatEndsAt(catalog, note.archived_by);
}

bool HasRegained(const History& history, const Catalog& catalog, const LossNote& note) {
  const ArchiveFile* end = nullptr;
  for (const History& each : catalog.histories) {
    for (const ArchiveFile* const file : UsableFilesOf(each)) {
      if (file->header.writer_process == note.process && (end == nullptr || EndIndex(file) > EndIndex(end))) end = file;
    }
  }
  return note.process != 0 && end != nullptr && EndRevision(end) >= note.revision &&
         HasEndOf(LastPastOf(history).ancestry(), end->header);
}

}  // namespace keel::server::archive
