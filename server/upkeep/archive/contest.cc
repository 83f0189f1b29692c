#include "server/upkeep/archive/contest.h"

#include <functional>
#include <iterator>
#include <map>
#include "server/cluster/peer/ancestry.h"
#include "server/upkeep/archive/branches.h"
#include "server/upkeep/archive/file_facts.h"
#include "server/upkeep/archive/known_log.h"

namespace keel::server::archive {
namespace {

FileList FilesOfSameMembers(FileList files, const FileList& samples) {
  std::set<uint64_t> directories;
  for (const ArchiveFile* const file : samples) directories.insert(file->name.directory_id);
  std::erase_if(files, [&directories](auto* file) { return !directories.contains(file->name.directory_id); });
  return files;
}

// A recovery or a restore has the operator's consent. A side overrules it only if it was down meanwhile, and then held
// an election.
bool HasPausedFor(const FileList& files, absl::Time begin, absl::Time end) {
  return std::ranges::any_of(files, [&](const ArchiveFile* file) {
    const Moment& first = file->header.first;
    return first.time < begin && end < EndTime(file) && first.position.term < EndTerm(file);
  });
}

// Returns true if the writer of one of the `own` pieces was up while a copy of its directory served. A member stores
// its uptime with each file, so the difference from the file before shows how long the process has run for this one.
bool HasRunBeside(const FileList& own, const FileList& kept, const FileList& left) {
  std::map<uint64_t, absl::Time> served;
  for (const ArchiveFile* const file : left) {
    absl::Time& time = served.try_emplace(file->name.directory_id, ServedTime(file)).first->second;
    time = std::max(time, ServedTime(file));
  }
  std::map<std::pair<uint64_t, uint64_t>, absl::Duration> uptimes;
  for (const ArchiveFile* const file : kept)
    uptimes[{file->name.directory_id, file->name.sequence}] = file->header.running;
  return std::ranges::any_of(own, [&](const ArchiveFile* file) {
    const auto copy = served.find(file->name.directory_id);
    const auto before = uptimes.find({file->name.directory_id, file->name.sequence - 1});
    return copy != served.end() && before != uptimes.end() &&
           EndTime(file) - (file->header.running - before->second) + kUpToDate < copy->second;
  });
}

}  // namespace

absl::Duration FindClockLead(FileList ours, FileList theirs) {
  std::ranges::sort(ours, std::greater(), EndIndex);
  std::ranges::sort(theirs, std::greater(), EndIndex);
  absl::Duration lead = -absl::InfiniteDuration();
  absl::Time applied = absl::InfiniteFuture();
  auto later = theirs.begin();
  for (const ArchiveFile* const file : ours) {
    for (; later != theirs.end() && EndIndex(*later) > EndIndex(file); ++later)
      applied = std::min(applied, EndTime(*later));
    if (!file->is_base()) lead = std::max(lead, EndTime(file) - file->header.last.unconfirmed - applied);
  }
  return lead;
}

int64_t FindSuccessorOf(const Catalog& catalog, uint64_t directory_id, uint64_t given_up_id, int64_t revision,
                        absl::Time served, absl::Time now) {
  for (const History& history : catalog.histories) {
    for (const ArchiveFile* const file : UsableFilesOf(history)) {
      if (KnowsDirectory(file, directory_id)) served = std::max(served, ServedTime(file));
    }
  }
  int64_t reached = 0;
  for (const History& history : catalog.histories) {
    FileList files = UsableFilesOf(history);
    const auto knows = [&files](uint64_t id) {
      return id != 0 && std::ranges::any_of(files, [id](auto* file) { return KnowsDirectory(file, id); });
    };
    // Another cluster needs no skip of revisions: a restore may have left that out, or all members have been replaced.
    const bool is_other = !knows(directory_id) && HighestRevisionOf(history) > 1;
    if (is_other && knows(given_up_id)) continue;
    std::erase_if(files, [&](auto* file) { return !is_other && !HasGoneOnWithout(file, directory_id, revision); });
    if (files.empty()) continue;
    const auto [first, last] = std::ranges::minmax(files, {}, EndTime);
    const absl::Time began = is_other ? BeginTime(first) : EndTime(first);
    if (served < began && EndTime(last) <= now + kClockSkewMax) reached = std::max(reached, EndRevision(last));
  }
  return reached;
}

bool HasCaughtUpWith(const History& history, const History& branch) {
  const FileList kept = UsableFilesOf(history);
  const FileList all = UsableFilesOf(branch);
  const std::set<uint64_t> kept_ids = IdsOf(kept);
  const std::set<uint64_t> branch_ids = IdsOf(all);
  std::set<uint64_t> writers;
  const ArchiveFile* newest = nullptr;
  for (const ArchiveFile* const file : kept) {
    if (!branch_ids.contains(BranchIdOf(*file))) writers.insert(file->header.writer_process);
    if (!file->header.past.empty() && (newest == nullptr || EndIndex(file) >= EndIndex(newest))) newest = file;
  }
  if (newest == nullptr) return false;
  joining::Ancestry ancestry = PastIn(newest->header).ancestry();
  ExtendAncestry(TermOf(LastEntryOf(kept.back()->header), kept.back()->header.leader_process), &ancestry);
  // A process that writes on both sides was set back with its memory, and so may its leader have been.
  return std::ranges::all_of(all, [&](const ArchiveFile* file) {
    return kept_ids.contains(BranchIdOf(*file)) ||
           (!writers.contains(file->header.writer_process) && file->header.origin.member_directories.size() > 1 &&
            HasEndOf(ancestry, file->header));
  });
}

bool IsContested(const History& history, const History& branch) {
  const FileList kept = UsableFilesOf(history);
  const std::set<uint64_t> ids = IdsOf(kept);
  FileList left = UsableFilesOf(branch);
  const std::set<uint64_t> branch_ids = IdsOf(left);
  std::erase_if(left, [&ids](const ArchiveFile* file) { return ids.contains(BranchIdOf(*file)); });
  if (left.empty()) return false;
  const Position& shared = std::ranges::min(left, {}, FirstIndex)->header.first.position;
  const auto is_shared = [&shared](auto* file) {
    return EndIndex(file) <= shared.index && EndTerm(file) <= shared.term;
  };
  const auto is_beyond = [&shared](auto* file) { return EndRevision(file) - shared.revision >= kSkippedRevisionsMin; };
  const bool has_skipped = std::ranges::any_of(kept, is_beyond);
  // The archive may have begun after the skip, or the retention may have removed it.
  const bool is_recovery =
      std::ranges::any_of(left, HasSkip) ||
      shared.revision - EndRevision(std::ranges::max(kept, {}, EndRevision)) >= kSkippedRevisionsMin;
  const absl::Time forked = EndTime(std::ranges::min(left, {}, EndTime));
  // Lagging members write files from before the fork for a while, so `own` has only the files that show that the
  // kept side has served since the fork.
  std::map<uint64_t, absl::Time> copied;  // When a copy of each directory first wrote on the other side.
  for (const ArchiveFile* const file : left) {
    absl::Time& time = copied.try_emplace(file->name.directory_id, EndTime(file)).first->second;
    time = std::min(time, EndTime(file));
  }
  FileList own;
  std::ranges::copy_if(kept, std::back_inserter(own), [&](const ArchiveFile* file) {
    if (file->header.last.unconfirmed >= kNeverConfirmed) return false;
    if (has_skipped) return is_beyond(file);
    if (is_recovery) return ServedTime(file) > forked;
    if (branch_ids.contains(BranchIdOf(*file))) return false;
    const auto copy = copied.find(file->name.directory_id);
    return (copy != copied.end() && ServedTime(file) > copy->second) ||
           (ServedTime(file) > forked && EndTerm(file) > shared.term);
  });
  if (own.empty()) return false;
  FileList before = FilesOfSameMembers(kept, own);
  const uint64_t own_term = EndTerm(std::ranges::min(own, {}, EndTerm));
  std::erase_if(before, [&](const ArchiveFile* file) { return !is_shared(file) && EndTerm(file) >= own_term; });
  const absl::Time ended =
      ServedTime(std::ranges::max(left, {}, ServedTime)) +
      std::max(FindClockLead(before, FilesOfSameMembers(UsableFilesOf(branch), left)), absl::ZeroDuration());
  // A copy whose first piece ends before it begins has a slow clock, so it may have served later than it seems.
  const bool has_slow_clock = std::ranges::any_of(left, [&kept](const ArchiveFile* file) {
    const auto is_sibling = [file](const ArchiveFile* other) { return other->header.first == file->header.first; };
    return EndTime(file) + kUpToDate < file->header.first.time && std::ranges::any_of(kept, is_sibling);
  });
  // The sides share no file, so the branch has served for longer than the retention.
  const bool has_outlasted_fork = !is_recovery && !has_skipped && left.size() == branch_ids.size();
  const bool may_overrule = !has_slow_clock && !has_outlasted_fork && !HasRunBeside(own, kept, left) &&
                            (!is_recovery || has_skipped || HasPausedFor(kept, forked, ended));
  const absl::Time began = ServedTime(std::ranges::min(own, {}, ServedTime));
  // The side may go on in the same term with another directory, whose files are not among `own`.
  const uint64_t own_index = EndIndex(std::ranges::min(own, {}, EndIndex));
  const bool has_outlasted_branch = std::ranges::any_of(kept, [&](const ArchiveFile* file) {
    return EndIndex(file) >= own_index && file->header.last.unconfirmed < kNeverConfirmed &&
           ServedTime(file) >= std::max(began, ended) + kContestedFor;
  });
  return (began < ended || !may_overrule) && !has_outlasted_branch;
}

}  // namespace keel::server::archive
