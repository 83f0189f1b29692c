#include "server/upkeep/archive/retention.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <iterator>
#include <map>
#include <set>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "server/upkeep/archive/branches.h"
#include "server/upkeep/archive/contest.h"
#include "server/upkeep/archive/file_facts.h"
#include "server/upkeep/archive/known_log.h"
#include "server/upkeep/archive/lost_side.h"

namespace keel::server::archive {
namespace {

bool IsCurrentMember(const Origin& origin, uint64_t directory_id) {
  const std::vector<uint64_t>& members = origin.member_directories;
  return std::find(members.begin(), members.end(), directory_id) != members.end();
}

// Returns the files that `base` makes obsolete, bases first. If the removal is interrupted, leftover pieces are
// harmless, but a base without its pieces looks like a gap.
std::vector<const ArchiveFile*> FilesBefore(const History& history, const FileName& base, const Origin& origin) {
  std::vector<const ArchiveFile*> files;
  for (const ArchiveFile& file : history.files) {
    const FileName& name = file.name;
    const bool is_before = name.directory_id == origin.directory_id
                               ? std::tie(name.last_index, name.sequence) < std::tie(base.last_index, base.sequence)
                               : name.last_index < base.last_index && !IsCurrentMember(origin, name.directory_id);
    if (is_before && !absl::IsUnimplemented(file.problem)) files.push_back(&file);
  }
  std::stable_partition(files.begin(), files.end(), [](const ArchiveFile* file) { return file->is_base(); });
  return files;
}

// A member numbers its files in a row. Only a base that has failed leaves a number out, and another one is due then.
bool HasGapAfterNewestBase(const Catalog& catalog, uint64_t directory_id) {
  std::set<uint64_t> sequences;
  uint64_t base = 0;
  for (const History& history : catalog.histories) {
    for (const ArchiveFile& file : history.files) {
      if (file.name.directory_id != directory_id) continue;
      sequences.insert(file.name.sequence);
      if (file.is_base() && file.is_usable()) base = std::max(base, file.name.sequence);
    }
  }
  const auto skips = [](uint64_t a, uint64_t b) { return b != a + 1; };
  return std::adjacent_find(sequences.find(base), sequences.end(), skips) != sequences.end();
}

bool IsReadable(const Location& dir, const FileName& name) {
  return dir.is_bucket() || access(absl::StrCat(dir.name(), "/", name.ToString()).c_str(), R_OK) == 0;
}

// Reads the headers that are still unread among the files that pass the test.
absl::Status CheckHeaders(const Location& dir, History* history, absl::FunctionRef<bool(const ArchiveFile&)> test) {
  std::vector<ArchiveFile*> unread;
  for (ArchiveFile& file : history->files) {
    if (file.checked == Checked::kName && test(file) && IsReadable(dir, file.name)) unread.push_back(&file);
  }
  return CheckFiles(dir, Checked::kHeader, unread);
}

// Leaves a note of each loss that the operator has not accepted, and adds it to `notes`.
absl::Status NoteLosses(const Location& dir, const std::vector<Branch>& branches, std::vector<LossNote>* notes) {
  for (const Branch& branch : branches) {
    if (!branch.awaits_consent(*notes)) continue;
    KEEL_RETURN_IF_ERROR(WriteLossNote(dir, *branch.loss));
    notes->push_back(*branch.loss);
  }
  return absl::OkStatus();
}

// A recovery skips revisions. A member's sequence numbers and times ascend with its indexes, unless it has gone back or
// has been copied.
bool MayHaveBranches(const History& history) {
  const FileList read = UsableFilesOf(history);
  const auto skips = [](const ArchiveFile* file, const ArchiveFile* next) {
    const auto entries = static_cast<int64_t>(EndIndex(next) - EndIndex(file));
    return std::abs(EndRevision(next) - EndRevision(file)) - entries >= kSkippedRevisionsMin;
  };
  if (std::ranges::adjacent_find(read, skips) != read.end()) return true;
  std::map<uint64_t, absl::Time> reached;
  for (const ArchiveFile* const file : read) {
    if (EndTime(file) < std::exchange(reached[file->name.directory_id], EndTime(file))) return true;
  }
  std::map<uint64_t, uint64_t> next_sequence;
  for (const ArchiveFile& file : history.files) {
    if (file.name.sequence < std::exchange(next_sequence[file.name.directory_id], file.name.sequence + 1)) return true;
  }
  return false;
}

// Only a base beyond all abandoned branches may replace older files. Without the files around the fork, the rest of
// such a branch would pass for a part of the log, and a side that still writes would lose its base.
struct EndOfBranches {
  bool Admits(const ArchiveFile* base) const {
    return !is_contested && EndIndex(base) > index && ServedTime(base) > served;
  }

  uint64_t index = 0;
  absl::Time served = absl::InfinitePast();
  bool is_contested = false;
  std::vector<Branch> rewound;
};

absl::StatusOr<EndOfBranches> FindEndOfBranches(const Location& dir, absl::Time now, History* history) {
  // The header of each directory's last piece shows where and when its writer has ended.
  std::map<uint64_t, const ArchiveFile*> last;
  for (const ArchiveFile& file : history->files) {
    if (!file.is_base()) last[file.name.directory_id] = &file;
  }
  const auto is_last = [&last](const ArchiveFile& file) { return last[file.name.directory_id] == &file; };
  KEEL_RETURN_IF_ERROR(CheckHeaders(dir, history, is_last));
  EndOfBranches end;
  if (!MayHaveBranches(*history)) return end;
  KEEL_RETURN_IF_ERROR(CheckHeaders(dir, history, [](const ArchiveFile&) { return true; }));
  Catalog catalog{.histories = {*history}};
  SeparateBranches(&catalog, now);
  std::ranges::copy_if(catalog.histories.back().branches, std::back_inserter(end.rewound), &Branch::is_rewound);
  for (const History& branch : catalog.histories) {
    end.is_contested = end.is_contested || branch.is_contested();
    // Only the clocks say which side of a recovery is the abandoned one, so the other side must outlast it clearly.
    const bool is_other_side =
        std::abs(HighestRevisionOf(branch) - HighestRevisionOf(catalog.histories.back())) >= kSkippedRevisionsMin;
    for (const ArchiveFile* const file : branch.is_abandoned ? UsableFilesOf(branch) : FileList()) {
      end.index = std::max(end.index, EndIndex(file));
      end.served = std::max(end.served, ServedTime(file) + (is_other_side ? kContestedFor : absl::ZeroDuration()));
    }
  }
  return end;
}

// Notes the last loss among the files that `base` replaces. A lost branch may reach beyond that base, and still need
// them.
absl::Status NoteLossBefore(const Location& dir, const ArchiveFile& base, const joining::Past& past, History* history,
                            std::vector<LossNote>* notes) {
  const auto is_before = [&base](const ArchiveFile& file) { return file.name.last_index < base.name.last_index; };
  // After a late mount a member's numbers can go on just where a lost branch ends, so that the names show nothing.
  if (!dir.is_bucket()) KEEL_RETURN_IF_ERROR(CheckHeaders(dir, history, is_before));
  const KnownLog log(past);
  FileList lost = UsableFilesOf(*history);
  std::erase_if(lost, [&](const ArchiveFile* file) {
    const bool is_later = !is_before(*file) && EndTime(file) > EndTime(&base) + kClockSkewMax;
    const bool is_lost =
        (log.Lacks(file->header) || log.OutlastsConsent(file)) && !HasWritesOf(log.ancestry(), file->header);
    return is_later || !is_lost || IsAccepted(*notes, history->cluster_id, file->header);
  });
  if (lost.empty()) return absl::OkStatus();
  notes->push_back(LastLossOf(lost));
  return WriteLossNote(dir, notes->back());
}

// Returns true if a copy of the base's directory has taken one of these bases within the retention period. A time in
// the future is that of a wrong clock.
bool HasBaseOfReturnedSide(const FileList& expired, const RetentionRule& rule) {
  return std::ranges::any_of(expired, [&rule](const ArchiveFile* file) {
    return file->is_base() && file->is_usable() && file->name.directory_id == rule.origin.directory_id &&
           EndTime(file) > rule.taken_by && EndTime(file) < rule.now + kClockSkewMax;
  });
}

absl::Status PruneHistory(const Location& dir, const RetentionRule& rule, History* history,
                          std::vector<LossNote>* notes, Pruned* pruned) {
  std::optional<EndOfBranches> branches;
  const auto is_held = [&] { return HasOpenLoss(*notes, rule.origin.cluster_id); };
  for (auto base = history->files.rbegin(); base != history->files.rend(); ++base) {
    if (!base->is_base() || base->name.directory_id != rule.origin.directory_id) continue;
    if (base->is_forbidden() && !pruned->has_base()) return base->problem;
    if (!base->is_usable()) continue;
    if (!pruned->has_base() && rule.stored_base <= EndTime(&*base) && EndTime(&*base) <= rule.last_base)
      pruned->last_base = base->name.ToString();
    const absl::Time newer_base = std::exchange(pruned->first_base, base->header.first.time);
    const bool is_old =
        !is_held() && base->header.first.time <= rule.taken_by && base->header.running <= rule.running_by;
    const FileList expired = is_old ? FilesBefore(*history, base->name, rule.origin) : FileList();
    // The search may read every header. A bucket charges for that, so there it waits until files have expired.
    if (!branches.has_value() && (!dir.is_bucket() || !expired.empty())) {
      KEEL_ASSIGN_OR_RETURN(branches, FindEndOfBranches(dir, rule.now, history));
      if (!is_held()) KEEL_RETURN_IF_ERROR(NoteLosses(dir, branches->rewound, notes));
      pruned->is_contested |= branches->is_contested;
    }
    if (!is_old) continue;
    if (expired.empty()) break;
    pruned->is_paused = !branches->Admits(&*base) || HasBaseOfReturnedSide(expired, rule);
    if (pruned->is_paused) continue;
    if (rule.may_remove && !rule.may_remove()) break;
    KEEL_RETURN_IF_ERROR(NoteLossBefore(dir, *base, rule.past, history, notes));
    if (is_held()) continue;
    // Verifies this base before removing older files, because restores will depend on it.
    KEEL_RETURN_IF_ERROR(CheckFile(dir, Checked::kContents, &*base));
    if (!base->is_usable()) {
      pruned->first_base = newer_base;
      continue;
    }
    for (const ArchiveFile* file : expired) {
      const absl::Status removed = dir.Remove(file->name.ToString());
      if (absl::IsNotFound(removed)) continue;  // Another member has removed the file.
      KEEL_RETURN_IF_ERROR(removed);
      ++pruned->files;
    }
    break;
  }
  return absl::OkStatus();
}

joining::Past LastPastOfDirectory(const History& history, uint64_t directory_id) {
  const auto last = std::find_if(history.files.rbegin(), history.files.rend(), [directory_id](const ArchiveFile& file) {
    return file.name.directory_id == directory_id && file.is_usable() && !file.header.past.empty();
  });
  return last != history.files.rend() ? PastIn(last->header) : joining::Past();
}

absl::Status CheckNoOpenLoss(const std::vector<LossNote>& notes) {
  const std::vector<LossNote> open = OpenLosses(notes);
  if (open.empty()) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("the expired files stay, because ", LossText(open.back()),
                   "; restore them if you need them (docs/outage.md), then run `keelctl archive accept-loss`"));
}

}  // namespace

absl::StatusOr<Pruned> PruneMember(const Location& dir, const RetentionRule& rule) {
  absl::StatusOr<Catalog> catalog = ScanArchive(dir, [&](const FileName& name) {
    // Skips the headers of current members' pieces, which are most of the files, and of other clusters' files.
    const bool is_known = name.kind == FileKind::kPiece && IsCurrentMember(rule.origin, name.directory_id);
    if (is_known || name.cluster_id != rule.origin.cluster_id) return Checked::kName;
    // A bucket charges for each request, so there the bases alone say which members belong together.
    if (dir.is_bucket()) return name.kind == FileKind::kBase ? Checked::kHeader : Checked::kName;
    // Judges an unreadable file by its name alone. It may belong to a member that runs as a different user.
    const bool is_readable = name.directory_id == rule.origin.directory_id || IsReadable(dir, name);
    return is_readable ? Checked::kHeader : Checked::kName;
  });
  Pruned pruned;
  if (absl::IsNotFound(catalog.status())) return pruned;
  KEEL_RETURN_IF_ERROR(catalog.status());
  for (History& history : catalog->histories)
    KEEL_RETURN_IF_ERROR(PruneHistory(dir, rule, &history, &catalog->losses, &pruned));
  pruned.has_gap = HasGapAfterNewestBase(*catalog, rule.origin.directory_id);
  return pruned;
}

absl::Status NoteLostBranches(const Location& dir, absl::Time now, Catalog* catalog) {
  Catalog separated{.histories = catalog->histories};
  SeparateBranches(&separated, now);
  for (const History& history : separated.histories)
    KEEL_RETURN_IF_ERROR(NoteLosses(dir, history.branches, &catalog->losses));
  return absl::OkStatus();
}

absl::StatusOr<uint64_t> PruneArchive(const Location& dir, absl::Time taken_by, absl::Time now) {
  KEEL_ASSIGN_OR_RETURN(Catalog catalog, ScanArchive(dir, [](const FileName&) { return Checked::kHeader; }));
  KEEL_RETURN_IF_ERROR(CheckNoOpenLoss(catalog.losses));
  KEEL_RETURN_IF_ERROR(NoteLostBranches(dir, now, &catalog));
  KEEL_RETURN_IF_ERROR(CheckNoOpenLoss(catalog.losses));
  Pruned pruned;
  for (History& history : catalog.histories) {
    const auto newest = std::ranges::max_element(history.files, {}, [](const ArchiveFile& file) {
      return std::pair(file.is_usable() ? file.header.last.time : absl::InfinitePast(), file.name.last_index);
    });
    if (!newest->is_usable()) continue;
    RetentionRule rule{.origin = newest->header.origin, .taken_by = taken_by, .now = now};
    for (const uint64_t member : newest->header.origin.member_directories) {
      rule.origin.directory_id = member;
      rule.past = LastPastOfDirectory(history, member);
      KEEL_RETURN_IF_ERROR(PruneHistory(dir, rule, &history, &catalog.losses, &pruned));
      KEEL_RETURN_IF_ERROR(CheckNoOpenLoss(catalog.losses));
    }
  }
  return pruned.files;
}

}  // namespace keel::server::archive
