#include "server/member/start/archive_reach.h"

#include <algorithm>
#include <map>
#include <vector>
#include "server/upkeep/archive/branches.h"
#include "server/upkeep/archive/file_facts.h"
#include "server/upkeep/archive/files.h"
#include "server/upkeep/archive/known_log.h"
#include "server/upkeep/archive/options.h"
#include "server/upkeep/archive/place_note.h"

namespace keel::server {
namespace {

// Returns the history that has the directory's latest file, or null. Of branches that share it, the last one counts.
const archive::History* HistoryOfDirectory(const archive::Catalog& catalog, uint64_t directory_id) {
  const archive::History* found = nullptr;
  absl::Time latest = absl::InfinitePast();
  for (const archive::History& history : catalog.histories) {
    for (const archive::ArchiveFile& file : history.files) {
      if (file.name.directory_id != directory_id || !file.is_usable() || file.header.last.time < latest) continue;
      latest = file.header.last.time;
      found = &history;
    }
  }
  return found;
}

// Returns true if `later` is another cluster that has begun while `own` served, as a rehearsal does.
bool HasServedBeside(const archive::History& own, const archive::History& later) {
  const archive::FileList ours = UsableFilesOf(own);
  const archive::FileList theirs = UsableFilesOf(later);
  if (&own == &later || own.is_abandoned || later.is_abandoned || ours.empty() || theirs.empty()) return false;
  const absl::Time began = EndTime(std::ranges::min(theirs, {}, archive::EndTime));
  return EndTime(std::ranges::min(ours, {}, archive::EndTime)) < began &&
         began < ServedTime(std::ranges::max(ours, {}, archive::ServedTime));
}

// Returns true if `later` is a recovery that lacks writes of `own`, and has changed no key since.
bool IsIdleRecoveryBehind(const archive::History& own, const archive::History& later) {
  const int64_t end = HighestRevisionOf(later);
  const auto is_idle_and_behind = [&](const joining::Rollback& rollback) {
    return rollback.revision() == end && rollback.kept_revision() < HighestRevisionOf(own) &&
           HighestRevisionOf(own) < end;
  };
  return own.is_abandoned && own.id == later.abandoned_id() &&
         std::ranges::any_of(UsableFilesOf(later), [&](const archive::ArchiveFile* file) {
           return std::ranges::any_of(archive::PastIn(file->header).consents(), is_idle_and_behind);
         });
}

// The result is too high if no file ends between the last write and `end`.
uint64_t FirstIndexWithRevisionOf(const archive::Position& end, const archive::History& history) {
  uint64_t index = end.index;
  for (const archive::ArchiveFile* const file : UsableFilesOf(history)) {
    if (EndRevision(file) == end.revision) index = std::min(index, EndIndex(file));
  }
  return index;
}

// An encrypted piece gives nothing, because a member has no identity.
std::shared_ptr<const storage::LogRun> ReadWantedEntries(const archive::History& history,
                                                         const ArchiveQuestion& question) {
  const archive::Location place(question.place);
  const auto run = std::make_shared<storage::LogRun>(storage::LogRun{question.wanted_after, std::nullopt});
  for (const archive::ArchiveFile* const file : UsableFiles(history, archive::FileKind::kPiece)) {
    const archive::Position& first = file->header.first.position;
    if (run->last() >= question.wanted_through || first.index > run->last().value()) break;
    if (file->name.last_index <= run->last().value() || file->header.is_encrypted) continue;
    const storage::LogRun piece{raft::Index(first.index), raft::Term(first.term),
                                ReadPiece(place, file->header).value_or(archive::Piece()).entries};
    if (run->entries.empty()) run->term_before = piece.TermAt(run->before);
    if (piece.TermAt(run->last()) != run->TermAt(run->last())) continue;
    for (const raft::Entry& entry : piece.entries) run->Append(entry);  // It refuses those that it has already.
  }
  return run->entries.empty() ? nullptr : run;
}

// Returns where the members' `latest` files end, or nullopt if they cannot be read, or do not lie on one branch.
std::optional<archive::Position> FindCommonEnd(const archive::Location& place,
                                               const std::map<uint64_t, archive::FileName>& latest) {
  std::vector<archive::Position> ends;
  for (const auto& [directory, name] : latest) {
    archive::ArchiveFile file{.name = name};
    if (!CheckFile(place, archive::Checked::kHeader, &file).ok() || !file.is_usable()) return std::nullopt;
    ends.push_back(file.header.last.position);
  }
  std::ranges::sort(ends, {}, &archive::Position::index);
  const bool is_one_branch = std::ranges::is_sorted(ends, {}, &archive::Position::term) &&
                             std::ranges::is_sorted(ends, {}, &archive::Position::revision);
  return is_one_branch && !ends.empty() ? std::optional(ends.back()) : std::nullopt;
}

}  // namespace

uint64_t FindSpooledIndex(const std::string& data_dir) {
  uint64_t index = 0;
  const std::string spool = data_dir + "/" + archive::kSpoolName;
  for (const std::string& text : storage::Disk::Real().List(spool).value_or(std::vector<std::string>())) {
    const std::optional<archive::FileName> name = archive::FileName::Parse(text);
    if (name.has_value() && name->kind == archive::FileKind::kPiece) index = std::max(index, name->last_index);
  }
  return index;
}

std::optional<ArchiveReach> FindArchiveReach(const ArchiveQuestion& question) {
  const auto is_own = [&question](const archive::FileName& name) {
    return question.directories.contains(name.directory_id);
  };
  uint64_t named_index = 0;
  std::map<uint64_t, archive::FileName> latest;  // By directory.
  bool has_strangers = false;
  bool has_base = false;
  auto catalog = archive::ScanArchive(question.place, [&](const archive::FileName& name) {
    has_strangers = has_strangers || !is_own(name);
    has_base = has_base || name.kind == archive::FileKind::kBase;
    if (!is_own(name)) return archive::Checked::kName;
    named_index = std::max(named_index, name.last_index);
    if (archive::FileName& known = latest[name.directory_id]; name.sequence >= known.sequence) known = name;
    return archive::Checked::kName;
  });
  if (!catalog.ok() && !absl::IsNotFound(catalog.status())) return std::nullopt;
  if (!catalog.ok() || catalog->histories.empty()) return ArchiveReach{.has_files = false, .has_base = false};
  has_base = has_base && !archive::LacksNotedBase(question.place);
  // Each header costs a request to a bucket.
  const bool may_fill_gap = question.wanted_through > raft::Index() && named_index > question.wanted_after.value();
  if (named_index <= question.held_index && !may_fill_gap && !has_strangers) {
    const std::optional<archive::Position> end = FindCommonEnd(question.place, latest);
    if (end.has_value() && end->index == named_index && end->term <= question.held_term)
      return ArchiveReach{.index = end->index, .has_base = has_base, .term = end->term};
  }
  catalog = archive::ScanArchive(question.place, [](const archive::FileName&) { return archive::Checked::kHeader; });
  // A member may lack the right to read the files.
  if (!catalog.ok() || catalog->histories.empty())
    return ArchiveReach{.index = named_index, .write_index = named_index};
  archive::SeparateBranches(&*catalog);
  const archive::History& last = LastInUse(*catalog);
  if (question.directories.empty())
    return ArchiveReach{.revision = HighestRevisionOf(last), .founding_flags = FoundingFlagsOf(last)};
  const archive::History* const own = HistoryOfDirectory(*catalog, question.own_directory);
  if (last.is_contested()) return ArchiveReach{.has_later_history = true, .is_contested = true};
  const auto is_rehearsal = [own](const archive::History& other) {
    return own != nullptr && HasServedBeside(*own, other);
  };
  const bool is_taken_over = own != nullptr ? own != &last && !is_rehearsal(last)
                                            : std::ranges::none_of(last.files, is_own, &archive::ArchiveFile::name);
  if (is_taken_over && (own == nullptr || !IsIdleRecoveryBehind(*own, last)))
    return ArchiveReach{.has_later_history = true};
  const archive::History& kept = own != nullptr ? *own : last;
  const std::vector<archive::Window> windows = CoverageOf(kept).windows;
  const archive::Position end = windows.empty() ? archive::Position() : windows.back().to.position;
  return ArchiveReach{.index = end.index,
                      .has_later_history = is_taken_over,
                      .has_idle_recovery = is_taken_over,
                      .wanted = ReadWantedEntries(kept, question),
                      .has_base = has_base,
                      .term = end.term,
                      .is_contested = std::ranges::any_of(catalog->histories, is_rehearsal),
                      .write_index = FirstIndexWithRevisionOf(end, kept)};
}

}  // namespace keel::server
