#include "server/upkeep/archive/pause.h"

#include <iterator>
#include <map>
#include <set>
#include <string>
#include "base/status_macros.h"
#include "server/upkeep/archive/file_facts.h"
#include "server/upkeep/archive/known_log.h"
#include "server/upkeep/archive/lost_side.h"
#include "server/upkeep/archive/own_files.h"

namespace keel::server::archive {
namespace {

// Returns the sequence numbers at which a run of one directory's files begins or ends, or first passes a held entry.
// Where a directory has used the same numbers twice, the count of files shows where one of the runs ends.
std::set<uint64_t> FindTellingSequences(const NamesBySequence& names, const std::vector<Pause>& pauses) {
  std::set<uint64_t> telling = {names.begin()->first};
  for (const auto& [sequence, files] : names) {
    const auto next = names.find(sequence + 1);
    if (next == names.end() || next->second.size() < files.size()) telling.insert(sequence);
  }
  for (const Pause& pause : pauses) {
    const auto is_beyond = [&pause](const FileName& name) { return name.last_index > pause.held_index; };
    const auto first =
        std::ranges::find_if(names, [&](const auto& each) { return std::ranges::any_of(each.second, is_beyond); });
    if (first != names.end()) telling.insert(first->first);
  }
  return telling;
}

bool IsWithin(absl::Time time, const Pause& pause) { return pause.from < time && time < pause.until; }

bool IsByMember(const ArchiveFile* file, const Origin& own) {
  return std::ranges::count(own.member_directories, file->name.directory_id) > 0;
}

bool IsLost(const ArchiveFile* file, const Origin& own, const Pause& pause, LogTest lacks) {
  if (EndTime(file) <= pause.from) return false;
  if (file->name.directory_id == own.directory_id) {
    if (EndTime(file) >= pause.until) return false;
    const Position& end = file->header.last.position;
    if (end.index > pause.resumed.index || !MayPrecede(end, pause.resumed)) return true;
    // A leader's clock may be fast, which cannot make a held entry a lost one.
    return lacks(file->header, end.index <= pause.held_index ? absl::InfiniteFuture() : EndTime(file));
  }
  const bool is_by_member = IsByMember(file, own);
  if (is_by_member && HasGoneOnWithout(file, own.directory_id, pause.resumed.revision)) return true;
  // The writer's clock may be wrong. Only a former member's time counts as evidence, because nothing else may be left.
  return EndTime(file) - kClockSkewMax < pause.until &&
         lacks(file->header, is_by_member ? absl::InfiniteFuture() : EndTime(file) + kClockSkewMax);
}

// Returns true if this other cluster has writes, and has begun in the pause, or has ended before a joiner's cluster.
bool IsPassedOver(const History& history, const Pause& pause) {
  if (HighestRevisionOf(history) <= std::max<int64_t>(pause.loaded_revision, 1)) return false;
  if (pause.founding_flag != 0 && !FoundingFlagsOf(history).contains(pause.founding_flag)) return false;
  const auto [first, last] = std::ranges::minmax(UsableFilesOf(history), {}, EndTime);
  if (pause.ends_by_joining) return EndTime(last) < pause.from && pause.from != absl::InfiniteFuture();
  return IsWithin(BeginTime(first), pause);
}

// Returns true if the archive was late for a joiner, and no other member of its cluster can have looked into it.
bool IsFirstLookOfCluster(const Catalog& catalog, const Origin& own, const Pause& pause) {
  const auto is_fellows = [&](const ArchiveFile* file) {
    return file->name.cluster_id == own.cluster_id && file->name.directory_id != own.directory_id &&
           EndTime(file) > pause.from;
  };
  return pause.loaded_revision != 0 && std::ranges::none_of(catalog.histories, [&](const History& history) {
           return std::ranges::any_of(UsableFilesOf(history), is_fellows);
         });
}

// The consent also holds for what the other side has written since the pause.
bool HasConsent(const ArchiveFile* file, const std::vector<LossNote>& notes, uint64_t cluster_id, const Pause& pause) {
  const auto is_about_pause = [&](const LossNote& note) {
    return note.is_accepted && note.cluster_id == cluster_id && note.since <= EndTime(file) &&
           note.archived_by > pause.from;
  };
  return (EndTime(file) >= pause.until && std::ranges::any_of(notes, is_about_pause)) ||
         IsAccepted(notes, cluster_id, file->header);
}

}  // namespace

absl::StatusOr<Catalog> ScanForPauses(const Location& dir, const std::vector<Pause>& pauses) {
  KEEL_ASSIGN_OR_RETURN(const std::vector<std::string> texts, dir.List());
  std::map<uint64_t, NamesBySequence> directories;
  std::vector<std::string> telling;
  for (const std::string& text : texts) {
    if (LossNote::Parse(text).has_value()) telling.push_back(text);
    if (const std::optional<FileName> name = FileName::Parse(text))
      directories[name->directory_id][name->sequence].push_back(*name);
  }
  for (const auto& [id, names] : directories) {
    for (const uint64_t sequence : FindTellingSequences(names, pauses)) {
      for (const FileName& name : names.at(sequence)) telling.push_back(name.ToString());
    }
  }
  std::ranges::sort(telling);
  return ScanFiles(dir, telling, [](const FileName&) { return Checked::kHeader; });
}

std::optional<LossNote> FindLostWrites(const Catalog& catalog, const Origin& own, const joining::Ancestry& ancestry,
                                       const Pause& pause, LogTest lacks) {
  const bool counts_others = !pause.ends_by_joining || IsFirstLookOfCluster(catalog, own, pause);
  const auto is_own_cluster = [&](const ArchiveFile* file) {
    if (!counts_others) return file->name.cluster_id == own.cluster_id;
    return IsByMember(file, own) || KnowsDirectory(file, own.directory_id);
  };
  FileList lost;
  for (const History& history : catalog.histories) {
    const FileList files = UsableFilesOf(history);
    if (std::ranges::any_of(files, is_own_cluster)) {
      std::ranges::copy_if(files, std::back_inserter(lost),
                           [&](const ArchiveFile* file) { return IsLost(file, own, pause, lacks); });
    } else if (counts_others && IsPassedOver(history, pause)) {
      lost.insert(lost.end(), files.begin(), files.end());
    }
  }
  std::erase_if(lost, [&](const ArchiveFile* file) {
    return HasWritesOf(ancestry, file->header) || HasConsent(file, catalog.losses, own.cluster_id, pause);
  });
  return lost.empty() ? std::nullopt : std::optional(LastLossOf(lost));
}

}  // namespace keel::server::archive
